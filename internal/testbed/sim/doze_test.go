package sim_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/internal/testbed/sim"
)

// ticksIn runs a cluster, and returns the ticks of its first node meanwhile.
func ticksIn(t *testing.T, c *sim.Cluster, d time.Duration) int {
	t.Helper()
	before := c.Node(0).Ticks()
	must(t, c.Run(d))
	return c.Node(0).Ticks() - before
}

func TestOnlySingleNodesDoze(t *testing.T) {
	for nodes, want := range map[int]int{1: 20, 2: 100, 3: 100} {
		c := newCluster(t, sim.Options{Seed: 1, Nodes: nodes, Replicas: 1, Shards: 2, Controlled: true})
		must(t, c.AwaitLeaders(10*time.Second))
		must(t, c.Run(5*time.Second))
		if got := ticksIn(t, c, 10*time.Second); got < want-1 || got > want+1 {
			t.Errorf("%d nodes: got %d ticks in 10 s, want %d", nodes, got, want)
		}
	}
}

func TestWorkEndsDozing(t *testing.T) {
	c := newCluster(t, sim.Options{Seed: 1, Nodes: 1, Replicas: 1, Shards: 2})
	must(t, c.AwaitLeaders(10*time.Second))
	must(t, c.Run(5*time.Second))
	began := c.Now()
	r := execute(t, c, 0, command.New("set", []byte("k"), []byte("v"), []byte("ex"), []byte("10")))
	if took := c.Now() - began; r.Kind != command.ReplyOK || took > 50*time.Millisecond {
		t.Fatalf("the first write got %v after %v", r.Err, took)
	}
	for _, phase := range []struct {
		name        string
		length      time.Duration
		least, most int
	}{
		{"after the write", time.Second, 9, 12},
		{"falling asleep", 3 * time.Second, 6, 20},
		{"until just before the key expires", 5500 * time.Millisecond, 10, 12},
		{"the key has expired", 2 * time.Second, 10, 20},
	} {
		if got := ticksIn(t, c, phase.length); got < phase.least || got > phase.most {
			t.Errorf("%s: got %d ticks, want %d to %d", phase.name, got, phase.least, phase.most)
		}
	}
}

// TestFaultsOfADozingNode has clients that pause for longer than a node needs to doze. Every other seed also grows.
func TestFaultsOfADozingNode(t *testing.T) {
	for _, seed := range require.Seeds(t, 6) {
		p := quiet(seed)
		o := &p.Options
		o.Nodes, o.Replicas, o.Shards, o.Controlled, o.Loads = 1, 1, 2, true, []string{}
		if seed%2 == 0 {
			o.Growth = []sim.GrowthStep{sim.Join, sim.Join}
		}
		p.Workload.Clients, p.Workload.Think, p.Safety = 2, 5*time.Second, 45*time.Second
		for _, name := range []string{"pause", "clock-leap", "power"} {
			p.Faults = append(p.Faults, sim.Fault{Name: name, Mean: 20 * time.Second})
		}
		carryOut(t, p)
	}
}
