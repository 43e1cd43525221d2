package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// loadedCluster is a cluster whose leaders follow the clients.
type loadedCluster struct {
	*Cluster
	t *testing.T
}

func newLoadedCluster(t *testing.T, opts Options) loadedCluster {
	opts.Controlled, opts.Affinity, opts.Shards = true, true, 2*opts.Nodes
	cluster, err := New(opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	c := loadedCluster{cluster, t}
	c.must(c.Run(10 * time.Second))
	return c
}

func (c loadedCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// read sends 500 reads per second through some nodes in turn.
func (c loadedCluster) read(d time.Duration, mode router.Mode, nodes ...int) {
	for turn, end := 0, c.Now()+d; c.Now() < end; turn++ {
		b := &router.Batch{Mode: mode, Calls: make([]router.Call, 25)}
		for i := range b.Calls {
			b.Calls[i].Operation = command.New("get", fmt.Append(nil, turn))
		}
		c.nodes[nodes[turn%len(nodes)]].Execute(b, func() {})
		c.must(c.Run(50 * time.Millisecond))
	}
}

// elections returns a number that rises with every change of a leader.
func (c loadedCluster) elections() (sum katakv.Term) {
	for _, n := range c.nodes {
		for _, s := range n.core.Status() {
			sum += s.Term
		}
	}
	return sum
}

func (c loadedCluster) wantStable(what string, load func()) {
	c.t.Helper()
	before := c.elections()
	if load(); c.elections() != before {
		c.t.Errorf("%s: leaders have moved", what)
	}
}

func (c loadedCluster) wantConcentrated(node int) {
	c.t.Helper()
	for _, s := range c.nodes[node].core.Status() {
		if s.Shard != katakv.MetaShard && !s.Leads {
			c.t.Errorf("%v has all clients, but does not lead %v", c.nodes[node].id, s.Shard)
		}
	}
}

func (c loadedCluster) leads() (counts []int) {
	for _, n := range c.nodes {
		counts = append(counts, n.Leads())
	}
	return counts
}

func TestLeadersFollowClients(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		c := newLoadedCluster(t, Options{Seed: 1, Nodes: nodes})
		even := c.leads()
		c.wantStable("one cluster port", func() { c.read(20*time.Second, router.Redirect, 1) })
		c.wantStable("two plain ports", func() { c.read(20*time.Second, router.Forward, 0, 1) })

		c.read(8*time.Second, router.Forward, 1)
		c.wantConcentrated(1)
		c.wantStable("two thirds at the preferred node", func() { c.read(20*time.Second, router.Forward, 1, 1, 2) })
		c.read(8*time.Second, router.Forward, 2)
		c.wantConcentrated(2)
		c.read(15*time.Second, router.Redirect, 0, 1, 2)
		if got := c.leads(); !slices.Equal(got, even) {
			t.Errorf("leaders after cluster clients took over: got %v, want %v", got, even)
		}

		shift := func() {
			for turn := range 6 {
				c.read(10*time.Second, router.Forward, turn%2)
			}
		}
		shift()
		c.wantStable("traffic that keeps shifting", shift)
	}
}

// A follower of a shard that is written all the time never has the leader's whole log.
func TestLeadersFollowWritersThatNeverPause(t *testing.T) {
	c := newLoadedCluster(t, Options{Seed: 1, Nodes: 3, Disk: Disk{MinSync: 20 * time.Millisecond, MaxSync: 40 * time.Millisecond}})
	for turn := range 1200 {
		b := &router.Batch{}
		for _, s := range c.newest().Shards[1:] {
			b.Calls = append(b.Calls, router.Call{Operation: command.New("set", []byte(s.Slots.Key("k")), fmt.Append(nil, turn))})
		}
		c.nodes[1].Execute(b, func() {
			for i := range b.Calls {
				if err := b.Calls[i].Reply.Err; err != nil {
					t.Errorf("a write failed while leaders moved: %v", err)
				}
			}
		})
		c.must(c.Run(10 * time.Millisecond))
	}
	c.wantConcentrated(1)
}

func TestMasterFailsOver(t *testing.T) {
	for seed := range uint64(8) {
		c := newLoadedCluster(t, Options{Seed: seed, Nodes: 3 + 2*int(seed%2)})
		c.Cut(0, 1)
		c.must(c.Run(5 * time.Second))
		c.Heal()
		c.read(8*time.Second, router.Forward, 1)
		if got := c.nodes[2].Master(); got != 2 {
			t.Fatalf("seed %d: one cut link made %v the master", seed, got)
		}
		limit := 500 * time.Millisecond
		if seed < 4 {
			c.nodes[1].Kill()
		} else {
			c.Isolate(1)
			limit = 1500 * time.Millisecond
		}
		c.must(c.Run(limit))
		next := c.nodes[2].Master()
		agree := func(when string, nodes []*Node) {
			for _, n := range nodes {
				if got := n.Master(); got == 2 || got != next {
					t.Errorf("seed %d, %s: %v names %v, n3 named %v", seed, when, n.id, got, next)
				}
			}
		}
		agree("after the loss of n2", slices.Concat(c.nodes[:1], c.nodes[2:]))
		c.Heal()
		c.nodes[1].Start()
		c.read(15*time.Second, router.Forward, int(next)-1)
		agree("after its return", c.nodes)
		c.wantConcentrated(int(next) - 1)
	}
}
