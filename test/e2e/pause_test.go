package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestPauseCoversTheCluster pauses through one plain port, and writes through all interfaces of all nodes.
func TestPauseCoversTheCluster(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 3})
	operator, restarted := harness.Dial(t, c.Nodes[0].Plain), c.Nodes[2]
	harness.Do(t, operator, "CLIENT", "PAUSE", 600_000, "WRITE")

	check(t, restarted.Kill())
	_, err := operator.Do(t.Context(), "CLIENT", "PAUSE", 600_000, "ALL")
	if err == nil || !strings.Contains(err.Error(), "n3") {
		t.Fatalf("CLIENT PAUSE without n3: got %v, want an error that names it", err)
	}
	check(t, restarted.Start())
	harness.WaitReady(t, c)

	var writers []*client.Conn
	putErrors := make(chan error, len(c.Nodes))
	for i, n := range c.Nodes {
		go func() {
			answer, err := harness.HTTPDo(http.MethodPut, n.HTTP, harness.KeyPath(fmt.Sprint("http", i)), []byte("v"))
			if err == nil && answer.Status >= http.StatusMultipleChoices {
				err = fmt.Errorf("PUT on node %d: status %d", i+1, answer.Status)
			}
			putErrors <- err
		}()
		writers = append(writers, startHeldWrite(t, n.Plain, "SET", fmt.Sprint("plain", i), "v"))
		writers = append(writers, startHeldWrite(t, n.Cluster, "PUBLISH", "news", "v"))
	}
	if keys := harness.Do(t, operator, "DBSIZE").Int; keys != 0 || len(putErrors) > 0 {
		t.Fatalf("%d keys were written and %d HTTP requests answered during the pause", keys, len(putErrors))
	}

	harness.Do(t, harness.Dial(t, c.Nodes[1].Plain), "CLIENT", "UNPAUSE")
	for _, conn := range writers {
		_, err := conn.Receive(t.Context())
		check(t, err)
	}
	for range c.Nodes {
		check(t, <-putErrors)
	}

	// A client of the cluster port pauses one node.
	harness.Do(t, harness.Dial(t, c.Nodes[1].Cluster), "CLIENT", "PAUSE", 600_000, "WRITE")
	startHeldWrite(t, c.Nodes[1].Plain, "SET", "held", "v")
	harness.Do(t, operator, "SET", "free", "v")
}

// TestBlockedClientsOutlastAPause checks that pops, which a pause interrupts, go on waiting after it.
func TestBlockedClientsOutlastAPause(t *testing.T) {
	t.Parallel()
	c := harness.Borrow(t)
	operator := harness.Dial(t, c.Nodes[0].Plain)
	pops := [][]any{
		{"BLPOP", "jobs", 0},
		{"BLPOP", "urgent", "other", "jobs", 3600},
		{"BLMOVE", "jobs", "taken", "LEFT", "RIGHT", 0},
	}
	var workers []*client.Conn
	for i, pop := range pops {
		workers = append(workers, startHeldWrite(t, c.Nodes[i%len(c.Nodes)].Plain, pop...))
	}
	harness.Do(t, operator, "CLIENT", "PAUSE", 600_000, "WRITE")
	harness.Do(t, operator, "CLIENT", "PAUSE", 600_000, "WRITE")
	harness.Do(t, operator, "CLIENT", "UNPAUSE")
	harness.Do(t, operator, "RPUSH", "jobs", 1, 2, 3)
	for i, conn := range workers {
		if job, err := conn.Receive(t.Context()); err != nil || job.IsNull() {
			t.Errorf("%v: got %v and %v, want a job", pops[i], job, err)
		}
	}
}

// startHeldWrite sends a command, and waits until the port holds it back.
func startHeldWrite(t *testing.T, address string, args ...any) *client.Conn {
	t.Helper()
	conn, observer := harness.Dial(t, address), harness.Dial(t, address)
	id := harness.Do(t, conn, "CLIENT", "ID").Int
	check(t, conn.Send(args...))
	check(t, conn.Flush(t.Context()))
	harness.Eventually(t, func() error {
		line := harness.Do(t, observer, "CLIENT", "LIST", "ID", id).Text()
		if !strings.Contains(line, " flags=b ") {
			return fmt.Errorf("%v on %s is not held back: %s", args, address, line)
		}
		return nil
	})
	return conn
}
