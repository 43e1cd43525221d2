package operation

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestSecondNodeIsDiscarded loses the second node of a growing cluster, restarts the first, and then grows to three.
func TestSecondNodeIsDiscarded(t *testing.T) {
	t.Parallel()
	const replicas = 5 // on a node that has all shards
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: replicas - 1})
	first := c.Nodes[0]
	harness.WriteAll(t, first.Plain, "one ")
	second := harness.Join(t, c)
	harness.WantTold(t, "the status of two nodes", harness.Change(t, c, "status", "--wait"), "n1 has the only copy of the data")
	harness.WantReplicas(t, first, 2, 0)
	harness.ReadAll(t, second.Plain, "one ")

	if err := second.Kill(); err != nil {
		t.Fatal(err)
	}
	harness.WriteAll(t, first.Plain, "two ")
	if err := first.Restart(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error { return first.Ready(t.Context()) })
	harness.ReadAll(t, first.Plain, "two ")
	harness.WriteAll(t, first.Plain, "restarted ")
	harness.Change(t, c, "remove", "n2")

	harness.Join(t, c)
	last := harness.Join(t, c)
	harness.Settled(t, last)
	for _, id := range []katakv.NodeID{1, 3, 4} {
		harness.WantReplicas(t, last, id, replicas)
	}
	if err := first.Kill(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error {
		if view := harness.View(t, last); !view.Ready || view.Nodes[0].Leads > 0 {
			return fmt.Errorf("no failover yet: %+v", view)
		}
		return nil
	})
	harness.ReadAll(t, last.Plain, "restarted ")
}

// TestSingleNodeIsDrainedToAnother replaces the machine of a cluster that has one node.
func TestSingleNodeIsDrainedToAnother(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2})
	first := c.Nodes[0]
	harness.WriteAll(t, first.Plain, "kept ")
	second := harness.Join(t, c)
	harness.Change(t, c, "move", "s1", "n1", "n2", "--wait")
	harness.WantTold(t, "the status", harness.Change(t, c, "status", "--wait"), "losing any of n1, n2 loses data")
	harness.Change(t, c, "drain", "n1", "--wait")
	harness.WantReplicas(t, second, 2, 3)
	if err := first.Kill(); err != nil {
		t.Fatal(err)
	}
	harness.ReadAll(t, second.Plain, "kept ")
	harness.WriteAll(t, second.Plain, "new ")
}
