package sim

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

const (
	pausesThenFreeze = "pauses-then-freeze"
	frozenInTurn     = "frozen-in-turn"

	// pausesShare and frozenShare are the shares of plans with those faults.
	pausesShare = 0.06
	frozenShare = 0.04
)

// pauseFaults are sequences of pauses, which plans draw separately.
var pauseFaults = []faultKind{
	// One node is paused once or twice, as by the snapshot of a virtual machine. Soon afterwards its vote is needed.
	{pausesThenFreeze, 8 * time.Second, func(s *strike) {
		paused, frozen := s.twoNodes()
		freeze := func() {
			s.endLater(time.Second, 6*time.Second, func() { s.freeze(frozen, 4*time.Second, 7*time.Second, func() {}) })
		}
		s.freeze(paused, 200*time.Millisecond, 800*time.Millisecond, func() {
			if chance(s.rng, 0.3) {
				freeze()
				return
			}
			s.endLater(100*time.Millisecond, 2*time.Second, func() {
				s.freeze(paused, time.Second, 3*time.Second, freeze)
			})
		})
	}},
	// Each of two nodes finds the heartbeats and appends of several seconds when it resumes.
	{frozenInTurn, 8 * time.Second, func(s *strike) {
		first, second := s.twoNodes()
		s.freeze(first, 3*time.Second, 7*time.Second, func() {
			s.endLater(0, 2*time.Second, func() { s.freeze(second, 3*time.Second, 7*time.Second, func() {}) })
		})
	}},
}

// twoNodes draws two nodes, preferably leaders. They differ unless the cluster has only one.
func (s *strike) twoNodes() (first, second *Node) {
	first, second = s.victim(), s.victim()
	if first == second {
		second = s.nodes[int(first.id)%len(s.nodes)]
	}
	return first, second
}

// freeze pauses a node for a random time, and then continues a sequence of faults. The sequence ends instead if a node
// is paused already, so that a quorum remains.
func (s *strike) freeze(n *Node, low, high time.Duration, then func()) {
	if slices.ContainsFunc(s.nodes, func(n *Node) bool { return n.up && n.paused }) {
		return
	}
	s.logf("%v is paused", n.id)
	n.Pause()
	s.endLater(low, high, func() {
		s.logf("%v resumes", n.id)
		n.Resume()
		then()
	})
}

// drawPauses adds one of pauseFaults to some plans. Half of those have no other faults, which would hide a slow
// failover or a wasteful catch-up.
func (p *Plan) drawPauses(rng *rand.Rand) {
	o, w := &p.Options, &p.Workload
	if o.RequestRetention > 0 || slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Name == damagedState }) {
		return // these plans tolerate only the faults that were drawn for them
	}
	name := pausesThenFreeze
	switch draw := rng.Float64(); {
	case draw < pausesShare:
		o.Patience = 0
	case draw < pausesShare+frozenShare && !w.Contended:
		// The default window holds all that a frozen node misses. Large chunks keep the snapshots of moves quick.
		name, o.WindowBytes, o.ChunkBytes, o.Pebble = frozenInTurn, 0, 32<<10, false
		w.LargeBytes, w.LargeOneIn = 12<<10, 1
	default:
		return
	}
	if chance(rng, 0.5) {
		p.Faults = nil
	}
	p.Faults = append(p.Faults, drawFaults(rng, kindsNamed([]string{name}), 1, 1)...)
	slices.SortFunc(p.Faults, func(a, b Fault) int { return strings.Compare(a.Name, b.Name) })
}
