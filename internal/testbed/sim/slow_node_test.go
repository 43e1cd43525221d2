package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
)

// masterWriter writes to all shards through the Sentinel master, 20 times per second.
type masterWriter struct {
	stopped bool
	slowest time.Duration
	failed  int
}

func (c loadedCluster) startWriter() *masterWriter {
	w := &masterWriter{}
	var write func()
	write = func() {
		if w.stopped {
			return
		}
		b, began := &router.Batch{}, c.Now()
		for _, s := range c.newest().Shards[1:] {
			call := router.Call{Operation: command.New("incr", []byte(s.Slots.Key("k")))}
			b.Calls = append(b.Calls, call, call)
		}
		c.node(c.newest().Master().ID).Execute(b, func() {
			w.slowest = max(w.slowest, c.Now()-began)
			if slices.ContainsFunc(b.Calls, func(call router.Call) bool { return call.Reply.Err != nil }) {
				w.failed++
			}
		})
		c.after(50*time.Millisecond, kindProbe, 0, write)
	}
	write()
	return w
}

func TestSlowNodeIsAvoided(t *testing.T) {
	require.Integration(t) // many simulated runs
	const metaLeader, master = 0, 1
	for _, tc := range []struct {
		nodes, victim int
		component     SlowComponent
		latency       time.Duration
	}{
		{3, master, SlowDisk, 300 * time.Millisecond},
		{3, master, SlowDisk, 5 * time.Second},
		{5, metaLeader, SlowDisk, 100 * time.Millisecond},
		{3, metaLeader, SlowLink, 100 * time.Millisecond},
		{5, master, SlowLink, 300 * time.Millisecond},
		{3, master, SlowLink, 700 * time.Millisecond}, // transfers time out
		{3, master, SlowLink, 2 * time.Second},
	} {
		t.Run(fmt.Sprint(tc.nodes, tc.victim, tc.latency, "-", tc.component), func(t *testing.T) {
			c := newLoadedCluster(t, Options{Seed: 1, Nodes: tc.nodes})
			even, w, slow := c.leads(), c.startWriter(), c.nodes[tc.victim]
			c.must(c.Run(10 * time.Second))
			c.wantConcentrated(master)

			began := c.Now()
			slow.slowDown(tc.component, tc.latency)
			c.must(c.awaitAvoided(slow))
			t.Logf("avoided after %v, %d writes failed", c.Now()-began, w.failed)
			c.must(c.Run(15 * time.Second)) // leaders follow the clients to the new master
			if c.newest().Master().ID == slow.id {
				t.Error("the slow node is the master")
			}
			w.slowest, w.failed = 0, 0
			c.wantStable("while the node stays slow", func() { c.must(c.Run(20 * time.Second)) })
			if w.failed > 0 || w.slowest == 0 || w.slowest > 30*time.Millisecond {
				t.Errorf("%d writes failed, and the slowest took %v", w.failed, w.slowest)
			}

			w.stopped = true
			c.must(c.Run(5 * time.Second))
			slow.slowDown(tc.component, 0)
			c.must(c.Run(2 * time.Minute)) // the recovery, then a minute until the idle master is no longer preferred
			if got := c.leads(); !slices.Equal(got, even) || c.nodes[2].slowNodes() != nil {
				t.Errorf("after the repair: leaders %v, want %v; slow nodes %v", got, even, c.nodes[2].slowNodes())
			}
		})
	}
}

func TestEquallySlowNodesKeepTheirLeaders(t *testing.T) {
	for _, component := range []SlowComponent{SlowDisk, SlowLink} {
		c := newLoadedCluster(t, Options{Seed: 1, Nodes: 3})
		c.startWriter()
		c.must(c.Run(10 * time.Second))
		for _, n := range c.nodes {
			n.slowDown(component, 150*time.Millisecond)
		}
		c.wantStable(string(component), func() { c.must(c.Run(40 * time.Second)) })
		if slow := c.nodes[0].slowNodes(); slow != nil {
			t.Errorf("%s: %v are reported as slow", component, slow)
		}
	}
}

func TestSlowNodeLeadsIfNoOtherHasCapacity(t *testing.T) {
	c := newLoadedCluster(t, Options{Seed: 1, Nodes: 3})
	c.nodes[0].slowDown(SlowLink, 100*time.Millisecond)
	c.must(c.awaitAvoided(c.nodes[0]))
	c.nodes[1].FillDisk(true)
	c.nodes[2].FillDisk(true)
	c.must(c.Run(10 * time.Second))
	c.wantConcentrated(0)
	c.wantStable("one slow node, two full disks", func() { c.must(c.Run(20 * time.Second)) })
}
