package sim_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/sim"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// changeMap has the map changed through node 0.
func changeMap(t *testing.T, c *sim.Cluster, change placement.Change) {
	t.Helper()
	e := reactor.Propose(change)
	done := false
	c.Node(0).Execute(&e.Batch, func() { done = true })
	must(t, c.RunUntil(10*time.Second, func() bool { return done }))
	if r := &e.Batch.Calls[0].Reply; r.Kind != command.ReplyInt {
		t.Fatalf("%v: %+v", change, r.Err)
	}
}

// A node that is down while a shard is split finds the old shard's state replaced by a snapshot from behind the split: it
// never applies that, and has to come by a replica of the new shard all the same.
func TestSplitReachesWhoLagsBySnapshot(t *testing.T) {
	for _, pebble := range []bool{false, true} {
		c := newCluster(t, sim.Options{Seed: 7, Shards: 1, WindowBytes: 4 << 10, SegmentBytes: 8 << 10, Pebble: pebble})
		must(t, c.AwaitLeaders(5*time.Second))
		clients := sim.NewClients(c, quiet(7).Workload)
		must(t, c.Run(time.Second))
		c.Node(2).Kill()
		must(t, c.Run(time.Second))
		changeMap(t, c, placement.Change{SplitShard: &placement.SplitShard{Shard: 1, At: 8000}})
		must(t, c.AwaitLeaders(5*time.Second))
		changeMap(t, c, placement.Change{FinishSplit: &placement.FinishSplit{Shard: 2}})
		must(t, c.Run(20*time.Second))
		c.Node(2).Start()
		must(t, c.Run(5*time.Second))
		clients.Stop()
		must(t, c.RunUntil(5*time.Second, clients.Idle))
		must(t, c.AwaitMembers(10*time.Second))
		must(t, c.AwaitConvergence(simcheck.NewLiveness(5*time.Second, 20*time.Second)))
		if c.Installs() < 2 {
			t.Errorf("pebble %v: it took in %d snapshots, want one of each shard", pebble, c.Installs())
		}
		c.Close()
	}
}

// A node has missed a split, and another one fails as soon as it is back: the new shard has a leader all the same, by the vote of a
// replica that has no state yet. That loses its power too, so that nothing but its log knows of the vote.
func TestWhoMissedASplitVotes(t *testing.T) {
	for fails := range 2 {
		c := newCluster(t, sim.Options{Seed: 7, Shards: 1, WindowBytes: 4 << 10, SegmentBytes: 8 << 10, FlushInterval: time.Hour})
		must(t, c.AwaitLeaders(5*time.Second))
		clients := sim.NewClients(c, quiet(7).Workload)
		must(t, c.Run(time.Second))
		c.Node(2).Kill()
		changeMap(t, c, placement.Change{SplitShard: &placement.SplitShard{Shard: 1, At: 8000}})
		must(t, c.AwaitLeaders(5*time.Second))
		changeMap(t, c, placement.Change{FinishSplit: &placement.FinishSplit{Shard: 2}})
		must(t, c.Run(20*time.Second))
		c.Node(2).Start()
		must(t, c.RunUntil(5*time.Second, func() bool { return c.Installs() > 0 })) // that is the old shard's
		c.Node(fails).Kill()
		must(t, c.AwaitLeaders(10*time.Second))
		c.Node(2).Crash()
		c.Node(2).Start()
		must(t, c.AwaitLeaders(10*time.Second))
		c.Node(fails).Start()
		clients.Stop()
		must(t, c.RunUntil(20*time.Second, clients.Idle))
		must(t, c.AwaitMembers(10*time.Second))
		must(t, c.AwaitConvergence(simcheck.NewLiveness(5*time.Second, 20*time.Second)))
		c.Close()
	}
}

// Every node loses its power just when the replicas that a split has made are to become durable, and just after that.
func TestSplitSurvivesPowerCuts(t *testing.T) {
	for seed := uint64(1); seed <= 12; seed++ {
		c := newCluster(t, sim.Options{Seed: seed, Shards: 1})
		must(t, c.AwaitLeaders(5*time.Second))
		clients := sim.NewClients(c, quiet(seed).Workload)
		must(t, c.Run(time.Second))
		changeMap(t, c, placement.Change{SplitShard: &placement.SplitShard{Shard: 1, At: 8000}})
		must(t, c.Run(time.Duration(seed)*3*time.Millisecond))
		for i := range 3 {
			c.Node(i).Crash()
			c.Node(i).Start()
		}
		must(t, c.AwaitLeaders(10*time.Second))
		clients.Stop()
		must(t, c.RunUntil(20*time.Second, clients.Idle))
		changeMap(t, c, placement.Change{FinishSplit: &placement.FinishSplit{Shard: 2}})
		must(t, c.AwaitMembers(10*time.Second))
		must(t, c.AwaitConvergence(simcheck.NewLiveness(5*time.Second, 20*time.Second)))
		c.Close()
	}
}

// The new shard's replica on a node has voted and written when the node loses its power. The node does not know yet that the
// split is committed, and gets a snapshot from behind it: what the new replica promised must be there.
func TestSplitIsDurableBeforeItLives(t *testing.T) {
	c := newCluster(t, sim.Options{Seed: 3, Shards: 1, WindowBytes: 4 << 10, SegmentBytes: 8 << 10, FlushInterval: time.Hour})
	must(t, c.AwaitLeaders(5*time.Second))
	changeMap(t, c, placement.Change{SplitShard: &placement.SplitShard{Shard: 1, At: 8000}})
	must(t, c.AwaitLeaders(5*time.Second))
	must(t, c.Run(300*time.Millisecond))
	c.Node(2).Crash()
	clients := sim.NewClients(c, quiet(3).Workload)
	must(t, c.Run(15*time.Second))
	c.Node(2).Start()
	must(t, c.Run(5*time.Second))
	clients.Stop()
	must(t, c.RunUntil(5*time.Second, clients.Idle))
	changeMap(t, c, placement.Change{FinishSplit: &placement.FinishSplit{Shard: 2}})
	must(t, c.AwaitMembers(10*time.Second))
	must(t, c.AwaitConvergence(simcheck.NewLiveness(5*time.Second, 20*time.Second)))
}
