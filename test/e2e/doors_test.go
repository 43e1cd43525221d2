package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestWorkersOutliveTheLeader has the workers of a program wait at the node that leads their queue, which is killed. None hears of it, and each
// job is given to one of them.
func TestWorkersOutliveTheLeader(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	program := open(t, ports(c, clusterPort))
	ctx, stop := context.WithCancel(t.Context())
	jobs := received{times: map[string]int{}}
	var workers sync.WaitGroup
	for range 20 {
		workers.Go(func() {
			for {
				_, job, err := program.BLPop(ctx, time.Hour, "queue")
				if err != nil {
					if !errors.Is(err, context.Canceled) {
						t.Errorf("a worker heard: %v", err)
					}
					return
				}
				jobs.Lock()
				jobs.times[string(job)]++
				jobs.Unlock()
			}
		})
	}
	const pushed = 400
	for i := range pushed {
		if i == pushed/2 {
			if err := c.Nodes[leaderOf(t, c.Nodes[0], "queue")-1].Kill(); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := program.RPush(t.Context(), "queue", fmt.Append(nil, i)); err != nil {
			t.Fatal(err)
		}
	}
	harness.Eventually(t, func() error {
		if n := jobs.count(); n < pushed {
			return fmt.Errorf("%d of %d jobs have arrived", n, pushed)
		}
		return nil
	})
	stop()
	workers.Wait()
	for job, times := range jobs.times {
		if times != 1 {
			t.Errorf("job %s was given %d times", job, times)
		}
	}
}

// TestLargeCollections shows a list of a million elements and a large hash by all ways: a page at a time, or one after the other, and never whole.
func TestLargeCollections(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1})
	n := c.Nodes[0]
	program := open(t, []string{n.Cluster})
	const listed, hashed, atOnce = 1_000_000, 100_000, 10_000
	for from := 0; from < listed; from += atOnce {
		elements, fields := make([][]byte, atOnce), make(map[string][]byte, atOnce)
		for i := range elements {
			elements[i] = fmt.Append(nil, "f", from+i)
			fields[string(elements[i])] = []byte("v")
		}
		if _, err := program.RPush(t.Context(), "list", elements...); err != nil {
			t.Fatal(err)
		}
		if from < hashed {
			if _, err := program.HMSet(t.Context(), "hash", fields); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, tt := range []struct {
		key, end string
		elements int
	}{{"hash", "\tv\n", hashed}, {"list", "999999\tf999999\n", listed}} {
		page := getPage(t, n, "/v1/kv/"+tt.key+"?items=100")
		if page.Elements != tt.elements || len(page.Items) < 100 || len(page.Items) > 200 || page.Next == "" {
			t.Errorf("%s: a page of %d items of %d", tt.key, len(page.Items), page.Elements)
		}
		few := harness.RunKatakv(t, "get", tt.key, "--limit", "5", "--addr", n.Plain)
		if few.Code != 0 || strings.Count(few.Stdout, "\n") != 5 || !strings.Contains(few.Stderr, fmt.Sprintf("5 of %d", tt.elements)) {
			t.Errorf("%s: got %.300v", tt.key, few)
		}
		all := harness.RunKatakv(t, "get", tt.key, "--addr", n.Plain)
		if lines := strings.Count(all.Stdout, "\n"); all.Code != 0 || lines != tt.elements || !strings.HasSuffix(all.Stdout, tt.end) {
			t.Errorf("%s: %d lines, %s", tt.key, lines, all.Stderr)
		}
	}
	if last := getPage(t, n, "/v1/kv/list?items=100&start=999950"); len(last.Items) != 50 || last.Next != "" {
		t.Errorf("the last page has %d items, then %q", len(last.Items), last.Next)
	}
	seen := map[string]bool{}
	for field, err := range program.HScan(t.Context(), "hash", "*") {
		if err != nil {
			t.Fatal(err)
		}
		seen[field.Name] = true
	}
	if len(seen) != hashed {
		t.Errorf("the client has found %d fields", len(seen))
	}
}

// itemsPage is a page of a collection.
type itemsPage struct {
	Elements int
	Items    []struct{ Value string }
	Next     string
}

func getPage(t *testing.T, n *localcluster.Node, target string) (page itemsPage) {
	t.Helper()
	answer, err := http.Get("http://" + n.HTTP + target)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	data, err := io.ReadAll(answer.Body)
	if err == nil {
		err = json.Unmarshal(data, &page)
	}
	if err != nil || answer.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v: %.200s", target, answer.Status, err, data)
	}
	return page
}

// TestGetShowsCollections prints items that a careless way would change.
func TestGetShowsCollections(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1})
	conn := harness.Dial(t, c.Nodes[0].Plain)
	harness.Do(t, conn, "HSET", "hash", "name", "Grüße", "", "\x00\xff", "a\tb", `"quoted"`)
	harness.Do(t, conn, "RPUSH", "list", "", "a\nb", "<&>")
	harness.Do(t, conn, "SADD", "set", "one")
	harness.Do(t, conn, "ZADD", "zset", "1.5", "low", "inf", "\xff")
	harness.Do(t, conn, "XADD", "stream", "5-0", "a", "1", "", "\xff")
	harness.Do(t, conn, "XADD", "stream", "6-0", "b", "2")
	for _, tt := range []struct{ key, text, json string }{
		{
			"stream", "6-0\tb\t2\n5-0\ta\t1\t\"\"\t\"\\xff\"\n",
			`{"elements":2,"found":true,"items":[{"id":"6-0","fields":[{"field":"b","value":"2"}]},` +
				`{"id":"5-0","fields":[{"field":"a","value":"1"},{"field":"","valueBase64":"/w=="}]}],"key":"stream","type":"stream"}`,
		},
		{
			"hash", "name\tGrüße\n\"\"\t\"\\x00\\xff\"\n\"a\\tb\"\t\"\\\"quoted\\\"\"\n",
			`{"elements":3,"found":true,"items":[{"field":"name","value":"Grüße"},{"field":"","valueBase64":"AP8="},{"field":"a\tb","value":"\"quoted\""}],"key":"hash","type":"hash"}`,
		},
		{
			"list", "0\t\"\"\n1\t\"a\\nb\"\n2\t<&>\n",
			`{"elements":3,"found":true,"items":[{"value":""},{"value":"a\nb"},{"value":"<&>"}],"key":"list","type":"list"}`,
		},
		{"set", "one\n", `{"elements":1,"found":true,"items":[{"member":"one"}],"key":"set","type":"set"}`},
		{
			"zset", "1.5\tlow\ninf\t\"\\xff\"\n",
			`{"elements":2,"found":true,"items":[{"member":"low","score":1.5},{"memberBase64":"/w==","score":"inf"}],"key":"zset","type":"zset"}`,
		},
	} {
		if got := harness.RunKatakv(t, "get", tt.key, "--addr", c.Nodes[0].Plain); got.Code != 0 || got.Stdout != tt.text || got.Stderr != "" {
			t.Errorf("%s: got %+v, want %q", tt.key, got, tt.text)
		}
		var got, want any
		out := harness.RunKatakv(t, "get", tt.key, "--json", "--addr", c.Nodes[0].Plain).Stdout
		if err := errors.Join(json.Unmarshal([]byte(out), &got), json.Unmarshal([]byte(tt.json), &want)); err != nil {
			t.Fatalf("%s: %v in %s", tt.key, err, out)
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: got %s, want %s", tt.key, out, tt.json)
		}
	}
}
