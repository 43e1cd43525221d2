package e2e

import (
	"context"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// A node stands still while somebody counts through it, gives up, and counts elsewhere. It finds the first attempt when it
// goes on, and leaves it alone.
func TestNodesThatStoodStillIgnoreClientsThatHaveGone(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 1})
	stopped := c.Nodes[2]
	conn := harness.Dial(t, stopped.Plain)
	standStill(t, stopped)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if value, err := conn.Do(ctx, "INCR", "visits"); err == nil {
		t.Fatalf("a node that stands still answers %v", value)
	}
	_ = conn.Close()
	harness.Eventually(t, func() error {
		_, err := harness.Dial(t, c.Nodes[0].Plain).Do(t.Context(), "SET", "elsewhere", "x")
		return err
	})
	if err := stopped.Resume(); err != nil {
		t.Fatal(err)
	}
	after := harness.Dial(t, stopped.Plain)
	awaitClients(t, after, "connected_clients", 1) // the node has finished with the abandoned connection
	harness.Eventually(t, func() error {
		_, err := after.Do(t.Context(), "SET", "through", "it")
		return err
	})
	harness.WantGet(t, stopped.Plain, "visits", "")
}

// standStill pauses a node. It skips the test on systems where the node may still answer afterwards.
func standStill(t *testing.T, n *localcluster.Node) {
	t.Helper()
	require.Linux(t, "/proc")
	if err := n.Pause(); err != nil {
		t.Fatal(err)
	}
}

func TestPausedNodeDoesNotAnswer(t *testing.T) {
	t.Parallel()
	n := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1}).Nodes[0]
	for round := range 200 {
		conn := harness.Dial(t, n.Plain)
		harness.Do(t, conn, "PING")
		standStill(t, n)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Millisecond)
		if value, err := conn.Do(ctx, "PING"); err == nil {
			t.Errorf("round %d: got %v from a paused node", round, value)
		}
		cancel()
		if err := n.Resume(); err != nil {
			t.Fatal(err)
		}
	}
}
