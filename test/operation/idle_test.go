package operation

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/bench"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestIdleShards measures what idle shards cost: processor time, and what is on the wire beside
// the probes between nodes. Two clusters are idle beside each other, one of few shards and one of many.
func TestIdleShards(t *testing.T) {
	require.Measurement(t) // that they fall asleep is seen in internal/testbed/sim
	const few, many = 3, 1024
	idle := []*idleCluster{newIdleCluster(t, few), newIdleCluster(t, many)}
	for _, c := range idle {
		c.begin(t)
	}
	time.Sleep(30 * time.Second) // real time: the benchmark's duration
	for _, c := range idle {
		c.end(t)
	}
	for _, c := range idle {
		c.awaitSleep(t)
	}
	most := 0.0
	for i := range idle[0].Nodes {
		t.Logf("node %d: %.2f %% of a processor with %d shards, %.2f %% with %d", i+1, idle[0].share[i], few, idle[1].share[i], many)
		most = max(most, idle[1].share[i]-idle[0].share[i])
	}
	harness.Figure(t, "idle shards", float64(many), "")
	harness.Figure(t, "processor time of a node beyond that with 3 shards, points of a percentage", most, "")
	harness.Figure(t, "messages beside probes in a second, few shards", idle[0].messages, "")
	harness.Figure(t, "messages beside probes in a second, many shards", idle[1].messages, "")
}

// idleCluster is a cluster without requests.
type idleCluster struct {
	*localcluster.Cluster
	shards int
	began  time.Time
	// messages is how many are sent in a second beside probes, by all nodes; share is how much of a processor each node
	// uses, in per cent. Until the end they are what was counted at the beginning.
	messages float64
	share    []float64
}

func newIdleCluster(t *testing.T, shards int) *idleCluster {
	t.Helper()
	c := &idleCluster{Cluster: harness.Start(t, localcluster.Options{Shards: shards}), shards: shards}
	c.awaitSleep(t)
	return c
}

// awaitSleep waits until nothing is exchanged for any shard, that of the map included.
func (c *idleCluster) awaitSleep(t *testing.T) {
	t.Helper()
	harness.Eventually(t, func() error {
		asleep := 0.0
		for _, n := range c.Nodes {
			asleep += harness.Metric(t, n, "katakv_shards_asleep")
		}
		if int(asleep) != c.shards+1 {
			return fmt.Errorf("%v of %d shards are asleep", asleep, c.shards+1)
		}
		return nil
	})
}

// begin counts. To read metrics costs processor time, so that comes first here, and last in the end.
func (c *idleCluster) begin(t *testing.T) {
	t.Helper()
	c.messages = c.sent(t)
	for _, n := range c.Nodes {
		c.share = append(c.share, processorTime(t, n).Seconds())
	}
	c.began = time.Now()
}

func (c *idleCluster) end(t *testing.T) {
	t.Helper()
	seconds := time.Since(c.began).Seconds()
	for i, n := range c.Nodes {
		c.share[i] = 100 * (processorTime(t, n).Seconds() - c.share[i]) / seconds
	}
	c.messages = (c.sent(t) - c.messages) / seconds
}

// sent returns how many messages the nodes have sent each other beside probes; a probe may be counted before it is sent.
func (c *idleCluster) sent(t *testing.T) float64 {
	t.Helper()
	sum := 0.0
	for _, n := range c.Nodes {
		sum += harness.Metric(t, n, "katakv_peer_messages_sent_total") - harness.Metric(t, n, "katakv_probes_sent_total")
	}
	return sum
}

// processorTime returns what a node's process has used.
func processorTime(t *testing.T, n *localcluster.Node) time.Duration {
	t.Helper()
	used, err := bench.ProcessorTime(os.DirFS("/proc"), n.PID())
	if err != nil {
		t.Skipf("processor time is not to be had here: %v", err)
	}
	return used
}
