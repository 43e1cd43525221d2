package smoke

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// keysPerPhase puts several keys into each shard.
const keysPerPhase = 20

func TestWriteKillReadRestart(t *testing.T) {
	harness.Executable = require.Binary(t)
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 3})
	written := map[string]string{}
	write := func(n *localcluster.Node, phase string) {
		t.Helper()
		conn := harness.Dial(t, n.Plain)
		for i := range keysPerPhase {
			key := fmt.Sprintf("%s:%d", phase, i)
			written[key] = "value of " + key
			harness.DoIdempotent(t, conn, "SET", key, written[key])
		}
	}
	readFromRunningNodes := func() {
		t.Helper()
		for _, n := range c.Nodes {
			if !n.Running() {
				continue
			}
			conn := harness.Dial(t, n.Plain)
			for key, want := range written {
				if got := harness.DoIdempotent(t, conn, "GET", key).Text(); got != want {
					t.Fatalf("GET %s at node %d: got %q, want %q", key, n.ID, got, want)
				}
			}
		}
	}

	write(c.Nodes[0], "before")
	victim := busiestLeader(t, c)
	if err := victim.Kill(); err != nil {
		t.Fatal(err)
	}
	readFromRunningNodes()
	survivor := c.Nodes[victim.ID%len(c.Nodes)]
	write(survivor, "during")

	if err := victim.Start(); err != nil {
		t.Fatal(err)
	}
	harness.WaitReady(t, c)
	readFromRunningNodes()
	harness.SameChecksums(t, c) // reads are forwarded to leaders, so only this shows that the victim has caught up

	harness.KillAll(t, c)
	harness.StartAll(t, c)
	harness.WaitReady(t, c)
	readFromRunningNodes()
	harness.CheckAlive(t, c)
}

// busiestLeader returns the node that leads the most shards. Killing it forces a failover.
func busiestLeader(t *testing.T, c *localcluster.Cluster) *localcluster.Node {
	t.Helper()
	rows, busiest := harness.View(t, c.Nodes[0]).Nodes, 0
	for i := range rows {
		if rows[i].Leads > rows[busiest].Leads {
			busiest = i
		}
	}
	return c.Nodes[busiest]
}
