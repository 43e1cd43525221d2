package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// failLinks cuts some nodes off for 2 s.
func (c loadedCluster) failLinks(nodes ...int) {
	for _, i := range nodes {
		c.Isolate(i)
	}
	c.must(c.Run(2 * time.Second))
	c.Heal()
}

// wantReliable checks that no node is avoided, and that none has counted a fault.
func (c loadedCluster) wantReliable(when string) {
	c.t.Helper()
	for i, n := range c.nodes {
		got := c.nodes[(i+1)%len(c.nodes)].reactor.LastGossip(n.id).Latency.Reliability
		if got != (wire.Reliability{}) {
			c.t.Errorf("%s: %v reports %+v", when, n.id, got)
		}
	}
}

func TestFlappingNodeStaysFollower(t *testing.T) {
	require.Integration(t) // many simulated minutes
	for _, nodes := range []int{3, 5} {
		c := newLoadedCluster(t, Options{Seed: 1, Nodes: nodes})
		even, flapping := c.leads(), c.nodes[0]
		for range 2 {
			c.failLinks(0)
			c.must(c.Run(10 * time.Second))
			if flapping.Leads() == 0 {
				t.Fatalf("%d nodes: the node is avoided before the third failure", nodes)
			}
		}
		c.failLinks(0)
		c.must(c.Run(500 * time.Millisecond)) // the node learns the new terms
		c.wantStable("after the third failure", func() {
			c.must(c.Run(10 * time.Second))
			c.failLinks(0)
			c.must(c.Run(4 * time.Minute))
		})
		reported := c.nodes[1].slowNodes()
		if flapping.Leads() > 0 || !slices.Equal(reported, []katakv.NodeID{flapping.id}) {
			t.Errorf("%d nodes: the node leads %d shards, and %v are reported", nodes, flapping.Leads(), reported)
		}
		c.must(c.Run(90 * time.Second))
		c.wantReliable("after the repair")
		if got := c.leads(); !slices.Equal(got, even) {
			t.Errorf("leaders after the repair: got %v, want %v", got, even)
		}
	}
}

func TestShardsHaveLeadersIfAllNodesFlap(t *testing.T) {
	c := newLoadedCluster(t, Options{Seed: 1, Nodes: 3})
	for _, nodes := range [][]int{{0, 1, 2}, {0}, {1}, {2}} {
		for range 3 {
			c.failLinks(nodes...)
			c.must(c.Run(4 * time.Second))
		}
		if len(nodes) > 1 && c.nodes[0].slowNodes() != nil {
			t.Errorf("failures of the whole network count against %v", c.nodes[0].slowNodes())
		}
		c.must(c.AwaitWrites(simcheck.NewLiveness(acceptTime, time.Minute)))
	}
	c.nodes[2].Kill()
	if got := c.nodes[0].slowNodes(); !slices.Contains(got, c.nodes[0].id) {
		t.Fatalf("the avoided nodes are %v, want the first among them", got)
	}
	c.must(c.AwaitSuccessors(2, 1500*time.Millisecond))
}

func TestRestartsAreNoOutages(t *testing.T) {
	c := newLoadedCluster(t, Options{Seed: 1, Nodes: 3})
	for _, nodes := range [][]int{{0}, {1}, {2}, {1}, {1}, {1, 2}, {1, 2}, {1, 2}} {
		for _, i := range nodes {
			c.nodes[i].Kill()
		}
		c.must(c.Run(2 * time.Second))
		for _, i := range nodes {
			c.nodes[i].Start()
		}
		c.must(c.Run(3 * time.Second))
		c.wantReliable("after a restart")
	}
}

func TestLossyNodeIsAvoided(t *testing.T) {
	require.Integration(t) // many simulated runs
	for _, seed := range require.Seeds(t, 4) {
		c := newLoadedCluster(t, Options{Seed: seed, Nodes: 3 + 2*int(seed%2)})
		if seed%4 < 2 {
			c.startWriter()
			c.must(c.Run(10 * time.Second))
		}
		lossy := c.nodes[1]
		lossy.losePackets(lossyShare)
		c.must(c.awaitAvoided(lossy))
		c.must(c.Run(15 * time.Second)) // leaders follow the clients to the new master
		c.wantStable("while the loss lasts", func() { c.must(c.Run(time.Minute)) })
		if got := c.nodes[0].slowNodes(); !slices.Equal(got, []katakv.NodeID{lossy.id}) {
			t.Errorf("seed %d: %v are reported, want %v", seed, got, lossy.id)
		}
		lossy.losePackets(0)
		c.must(c.Run(45 * time.Second))
		c.wantReliable("after the repair")
	}
}

func TestCommonFaultsMoveNoLeader(t *testing.T) {
	for name, impair := range map[string]func(*Node){
		"slow disks":  func(n *Node) { n.slowDown(SlowDisk, 150*time.Millisecond) },
		"modest loss": func(n *Node) { n.losePackets(0.01) },
		"heavy loss":  func(n *Node) { n.losePackets(lossyShare) },
	} {
		c := newLoadedCluster(t, Options{Seed: 1, Nodes: 3})
		c.startWriter()
		c.must(c.Run(10 * time.Second))
		for _, n := range c.nodes {
			impair(n)
		}
		c.wantStable(name, func() { c.must(c.Run(40 * time.Second)) })
		if slow := c.nodes[0].slowNodes(); slow != nil {
			t.Errorf("%s: %v are reported", name, slow)
		}
	}
}
