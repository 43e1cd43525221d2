package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// Fault is a kind of fault and the mean interval between its strikes.
type Fault struct {
	Name string
	Mean time.Duration
}

// faultKind is one kind of fault. strike injects it once and schedules its end.
type faultKind struct {
	name string
	// often is the shortest mean interval that a plan draws. The longest is slowestFactor or themeFactor times that.
	often  time.Duration
	strike func(*strike)
}

// slowestFactor is the ratio of the longest to the shortest mean interval of a fault, themeFactor that in plans with a
// theme.
const (
	slowestFactor = 8
	themeFactor   = 2.5
)

// faultKinds are those that a plan may draw beside any others, and allFaults is the catalogue.
var (
	// faultKinds are those that any plan may draw. allFaults also has those that only certain plans draw.
	faultKinds = slices.Concat(processFaults, networkFaults, diskFaults)
	allFaults  = slices.Concat(faultKinds, stateFaults, diskSpaceFaults, indexFaults, pauseFaults, clockFaults)
)

// FaultNames returns the names of all kinds of fault.
func FaultNames() []string {
	names := make([]string, len(allFaults))
	for i := range allFaults {
		names[i] = allFaults[i].name
	}
	return names
}

func findFault(name string) *faultKind {
	for i := range allFaults {
		if allFaults[i].name == name {
			return &allFaults[i]
		}
	}
	return nil
}

// nemesis injects the faults of a plan until it is stopped.
type nemesis struct {
	cluster *Cluster
	stopped bool
	strikes map[string]int
	// nextJump is the earliest time at which a clock may jump again.
	nextJump time.Duration
	// nextLeap is the same for the fault clockLeap.
	nextLeap time.Duration
}

// newNemesis schedules the first strike of every fault.
func newNemesis(c *Cluster, faults []Fault) (*nemesis, error) {
	n := &nemesis{cluster: c, strikes: make(map[string]int)}
	for _, f := range faults {
		kind := findFault(f.Name)
		if kind == nil {
			return nil, fmt.Errorf("no fault is named %q: the names are %v", f.Name, FaultNames())
		}
		n.schedule(kind, f.Mean, newRand(c.opts.Seed, "fault "+f.Name))
	}
	return n, nil
}

// schedule schedules the next strike of a fault, and after that the following ones.
func (n *nemesis) schedule(kind *faultKind, mean time.Duration, rng *rand.Rand) {
	n.cluster.after(time.Duration(rng.ExpFloat64()*float64(mean)), kindFault, uint64(len(kind.name)), func() {
		if n.stopped {
			return
		}
		n.strikes[kind.name]++
		kind.strike(&strike{nemesis: n, Cluster: n.cluster, rng: rng})
		n.schedule(kind, mean, rng)
	})
}

// stop ends all faults: it repairs what can be repaired and starts the nodes that can start.
func (n *nemesis) stop() {
	c := n.cluster
	n.stopped = true
	c.logf("the faults end")
	c.Heal()
	for _, node := range c.nodes {
		node.Resume()
		node.CrashAt(crashNowhere)
		node.passDelay = normalPassDelay
		node.clock.set(c.queue.now, million, 0)
		node.SetWall(0)
		node.disk.mend()
		node.FillDisk(false)
		if node.stopping {
			node.startAgain = true
		} else {
			node.Start()
		}
	}
}

// strike is one injection of a fault.
type strike struct {
	*nemesis
	*Cluster
	rng *rand.Rand
}

// endLater ends a fault after a random time, unless the nemesis has been stopped, which ends all faults.
func (s *strike) endLater(low, high time.Duration, mend func()) {
	n := s.nemesis
	s.after(between(s.rng, low, high), kindFault, 0, func() {
		if !n.stopped {
			mend()
		}
	})
}

// anyNode draws a node.
func (s *strike) anyNode() *Node { return s.nodes[s.rng.IntN(len(s.nodes))] }

// victim draws a node, preferably one that leads a shard.
func (s *strike) victim() *Node {
	if chance(s.rng, 0.6) {
		if leaders := s.leading(); len(leaders) > 0 {
			return leaders[s.rng.IntN(len(leaders))]
		}
	}
	return s.anyNode()
}

// leading returns the nodes that lead at least one shard.
func (c *Cluster) leading() []*Node {
	var nodes []*Node
	for _, n := range c.nodes {
		if n.up && n.core.Leading() > 0 {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// pair draws two different nodes; ok is false if there is only one.
func (s *strike) pair() (a, b int, ok bool) {
	if len(s.nodes) < 2 {
		return 0, 0, false
	}
	a = s.rng.IntN(len(s.nodes))
	b = (a + 1 + s.rng.IntN(len(s.nodes)-1)) % len(s.nodes)
	return a, b, true
}

// expendable returns how many more nodes may lose their disks for good. A majority of the replicas of every shard must
// keep theirs.
func (c *Cluster) expendable() int {
	left := (c.opts.Replicas - 1) / 2
	for _, n := range c.nodes {
		if n.lostBecause != "" || n.disk.damaged != "" || n.disk.suspect || n.severed {
			left--
		}
	}
	return left
}
