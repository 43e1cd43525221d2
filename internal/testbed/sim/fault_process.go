package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/placement"
)

// processFaults are faults of processes, processors and clocks.
var processFaults = []faultKind{
	{"kill", 2 * time.Second, func(s *strike) {
		n := s.victim()
		n.Kill()
		s.revive(n)
	}},
	{"power", 2 * time.Second, func(s *strike) {
		n := s.victim()
		n.Crash()
		s.revive(n)
	}},
	{"crash-at-sync", time.Second, func(s *strike) {
		n := s.victim()
		n.CrashAt(pick(s.rng, crashBeforeSync, crashAfterSync))
		s.revive(n)
	}},
	{"crash-loop", 4 * time.Second, func(s *strike) { s.crashLoop(s.victim(), 2+s.rng.IntN(6)) }},
	{"power-of-all", 8 * time.Second, func(s *strike) {
		s.logf("the power fails everywhere")
		for _, n := range s.nodes {
			n.Crash()
		}
		for _, n := range s.nodes {
			s.revive(n)
		}
	}},
	{"pause", 3 * time.Second, func(s *strike) {
		n := s.victim()
		longest := 6 * time.Second
		if chance(s.rng, 0.1) {
			longest = 20 * time.Second
		}
		s.logf("%v is paused", n.id)
		n.Pause()
		s.endLater(50*time.Millisecond, longest, func() {
			s.logf("%v goes on", n.id)
			n.Resume()
		})
	}},
	{"slow-processor", 3 * time.Second, func(s *strike) {
		n := s.anyNode()
		n.passDelay = between(s.rng, time.Millisecond, 60*time.Millisecond)
		s.logf("%v takes %v to begin a pass", n.id, n.passDelay)
		s.endLater(time.Second, 8*time.Second, func() { n.passDelay = normalPassDelay })
	}},
	{"clock", 2 * time.Second, func(s *strike) {
		n := s.anyNode()
		const drift = million / 20
		jump := time.Duration(0)
		if chance(s.rng, 0.3) {
			jump = between(s.rng, 0, maxJump)
		}
		if s.queue.now < s.nextJump {
			jump = 0
		}
		rate := million + pick(s.rng, -drift, drift, s.rng.Int64N(2*drift+1)-drift)
		if s.opts.RequestRetention > 0 {
			jump = 0 // a jump counts as sleep, in which the requests that the node holds would expire
		}
		if s.leases() {
			// Leases assume that the rates of any two clocks differ by at most 1/100.
			rate, jump = million+(rate-million)/11, 0
		}
		if chance(s.rng, 0.5) {
			s.setWall(n)
		}
		s.logf("the clock of %v runs at %d ppm and jumps by %v, its wall clock is wrong by %v",
			n.id, rate, jump, n.clock.wallOff)
		if jump > 0 {
			s.nextJump = s.queue.now + jumpsApart
		}
		n.clock.set(s.queue.now, rate, jump)
	}},
	{"terminate", 5 * time.Second, func(s *strike) {
		n := s.victim()
		n.Terminate()
		s.endLater(evacuateTime, 3*time.Second, n.Start)
	}},
	{"move-address", 3 * time.Second, func(s *strike) { s.moveAddress(s.anyNode()) }},
}

// leases reports whether strong reads rely on clocks.
func (s *strike) leases() bool { return s.opts.StrongReads != placement.StrongReadsIndex }

// maxJump is the longest jump of a clock, and jumpsApart the least time between two jumps. A jump stands for sleep,
// but the node keeps answering, which a sleeping one would not. The shard's own clock may run twice as fast as its
// leader's, so after a jump it may forget a request 20 seconds after the first attempt, while routers still send it
// again. With these values at most one jump falls into that time.
const (
	maxJump    = 7 * time.Second
	jumpsApart = 10 * time.Second
)

// wallError is the largest error of a wall clock, in either direction.
const wallError = time.Hour

// atMostOneWrongClock reports whether at most one wall clock may be wrong at a time. Then no key may expire early
// because of it. With every other seed all wall clocks may be wrong.
func (c *Cluster) atMostOneWrongClock() bool { return c.opts.Seed%2 == 0 }

// setWall makes a node's wall clock wrong. If only one may be wrong and another one is, it corrects the clock instead.
func (s *strike) setWall(n *Node) {
	anotherWrong := slices.ContainsFunc(s.nodes, func(other *Node) bool {
		return other != n && other.clock.wallOff != 0
	})
	if anotherWrong && s.atMostOneWrongClock() {
		n.SetWall(0)
		return
	}
	n.SetWall(wrongWall(s.rng, n.id))
}

// wrongWall draws the error of a node's wall clock. Each node draws from different whole minutes: a majority with the
// same error would outvote the correct clocks.
func wrongWall(rng *rand.Rand, id katakv.NodeID) time.Duration {
	// each is more than the number of nodes.
	const each = 20
	steps := int64(wallError / time.Minute / each)
	return time.Duration(each*(rng.Int64N(2*steps)-steps)+int64(id)%each) * time.Minute
}

// revive starts a node again after a while, sometimes so soon that messages to its earlier life still arrive.
func (s *strike) revive(n *Node) {
	if chance(s.rng, 0.4) {
		s.endLater(time.Millisecond, 20*time.Millisecond, n.Start)
		return
	}
	s.endLater(20*time.Millisecond, 4*time.Second, n.Start)
}

// crashLoop starts a node and crashes it again, several times.
func (s *strike) crashLoop(n *Node, times int) {
	n.Crash()
	s.endLater(time.Millisecond, 300*time.Millisecond, func() {
		n.Start()
		if times == 0 || !n.up {
			return
		}
		s.endLater(time.Millisecond, 500*time.Millisecond, func() { s.crashLoop(n, times-1) })
	})
}

// moveAddress makes a node report a new address, like a node that was restarted elsewhere.
func (s *strike) moveAddress(n *Node) {
	if !n.up || n.paused {
		return
	}
	n.moves++
	change := placement.Change{UpdateNode: &placement.UpdateNode{
		ID: n.id, Zone: s.machine(n.id).Zone, Addresses: addresses(int(n.id), n.moves),
		FeatureLevel: katakv.MaxFeatureLevel,
	}}
	e := reactor.Propose(change)
	n.Execute(&e.Batch, func() { s.logf("%v asked for a new address: %v", n.id, outcome(e.Batch.Calls[0].Reply.Err)) })
}
