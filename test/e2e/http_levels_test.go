package e2e

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestHTTPLevels: what one client wrote, others see through every node at once, by its token or at level strong. Tokens
// of HTTP and of the Redis ports are the same.
func TestHTTPLevels(t *testing.T) {
	t.Parallel()
	c := harness.Borrow(t)
	token, elsewhere := "", map[string]bool{}
	for i := range 60 {
		value := fmt.Sprint("value ", i)
		headers := []string{}
		if token != "" {
			headers = append(headers, "Kata-Session", token)
		}
		token = ask(t, 200, "PUT", c.Nodes[i%3].HTTP, harness.KeyPath(harness.Key(i)), []byte(value), headers...).Header.Get("Kata-Session")
		for _, n := range c.Nodes {
			for _, level := range []string{"strong", "strong replica", "session"} {
				target := harness.KeyPath(harness.Key(i)) + "?consistency=" + url.QueryEscape(level)
				got := ask(t, 200, "GET", n.HTTP, target, nil, "Kata-Session", token)
				if string(got.Body) != value {
					t.Fatalf("node %d at %s: GET %s is %q, want %q", n.ID, level, harness.Key(i), got.Body, value)
				}
				if got.Header.Get("Kata-Node") == strconv.Itoa(n.ID) {
					elsewhere[level+" at "+got.Header.Get("Kata-Level")] = true
				}
			}
			// Listings too.
			target := "/v1/kv?consistency=session&limit=1&prefix=" + url.QueryEscape(harness.Key(i))
			got := ask(t, 200, "GET", n.HTTP, target, nil, "Kata-Session", token)
			if !strings.Contains(string(got.Body), value) || !strings.Contains(string(got.Body), `"session":"`) {
				t.Fatalf("node %d: a listing at level session holds %s, want %q", n.ID, got.Body, value)
			}
		}
	}
	if !elsewhere["session at session"] || !elsewhere["strong replica at strong"] {
		t.Errorf("replicas answered themselves only so: %v", elsewhere)
	}
	conn := dialAt(t, c.Nodes[2].Plain, token, "SESSION")
	for i := range 60 {
		if got := harness.Do(t, conn, "GET", harness.Key(i)).Text(); got != fmt.Sprint("value ", i) {
			t.Errorf("by a token of HTTP over the Redis port: GET %s is %q", harness.Key(i), got)
		}
	}
	harness.Do(t, conn, "SET", harness.Key(0), "by Redis")
	token = harness.Do(t, conn, "KATA", "SESSION").Text()
	for _, n := range c.Nodes {
		got := ask(t, 200, "GET", n.HTTP, harness.KeyPath(harness.Key(0)), nil, "Kata-Session", token, "Kata-Consistency", "session")
		if string(got.Body) != "by Redis" {
			t.Errorf("by a token of the Redis port at node %d: got %q", n.ID, got.Body)
		}
	}
}

// TestHTTPRetriesThroughKilledNodes retries every write with its id until it is answered, while nodes are killed. Each
// creates its key, so a write that happened twice would be refused the second time.
func TestHTTPRetriesThroughKilledNodes(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	var stop atomic.Bool
	var acknowledged atomic.Int64
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop.Store(true)
	attempts := 0
	writer.Go(func() {
		for ; !stop.Load(); attempts++ {
			path, id := harness.KeyPath(fmt.Sprint("once:", acknowledged.Load())), fmt.Sprint("id ", acknowledged.Load())
			a, err := harness.HTTPDo("PUT", c.Nodes[attempts%3].HTTP, path, []byte(id), "Idempotency-Key", id, "If-None-Match", "*")
			if err != nil || a.Status == 503 || a.Status == 504 {
				time.Sleep(20 * time.Millisecond) // real time: retry backoff
				continue
			}
			if a.Status != 200 {
				t.Errorf("PUT %s: got %d %s", path, a.Status, a.Body)
			}
			acknowledged.Add(1)
		}
	})
	for _, victim := range c.Nodes {
		killAndRestart(t, c, victim, &acknowledged)
	}
	harness.WaitForMore(t, 1, "writes after the last restart", &acknowledged)
	stop.Store(true)
	writer.Wait()
	requests := int(acknowledged.Load())
	t.Logf("%d requests took %d attempts", requests, attempts)
	for i := range requests {
		if got := ask(t, 200, "GET", c.Nodes[i%3].HTTP, harness.KeyPath(fmt.Sprint("once:", i)), nil); string(got.Body) != fmt.Sprint("id ", i) {
			t.Errorf("request %d wrote %q", i, got.Body)
		}
	}
	a := ask(t, 422, "PUT", c.Nodes[0].HTTP, harness.KeyPath("once:0"), []byte("other"), "Idempotency-Key", "id 0")
	if code, outcome := a.Problem(); code != "reused" || outcome != "not-applied" {
		t.Errorf("another value under an id: got %s", a.Body)
	}
}
