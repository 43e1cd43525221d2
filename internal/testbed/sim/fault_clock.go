package sim

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/placement"
)

// clockLeap is the fault that makes the wall clocks of a majority, or of all nodes, wrong alike for some seconds. TTLs
// must stay exact: running nodes hold back a leap forward, and shards shift expiry times when they follow a step back
// and its correction.
const clockLeap = "clock-leap"

// clockFaults are only drawn by [Plan.leapClocks].
var clockFaults = []faultKind{{clockLeap, time.Second, (*strike).leapClocks}}

const (
	// leapingShare is the share of plans with clockLeap.
	leapingShare = 0.08
	// longestLeap is how long the clocks stay wrong at most, and leapsApart how long they are then right at least.
	longestLeap, leapsApart = 8 * time.Second, 5 * time.Second
)

func (s *strike) leapClocks() {
	if s.queue.now < s.nextLeap {
		return
	}
	const year = 365 * 24 * time.Hour
	off := pick(s.rng, time.Minute, time.Hour, year) * pick(s.rng, time.Duration(1), -1, -1)
	nodes := slices.Clone(s.nodes)
	s.rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	nodes = nodes[:pick(s.rng, len(nodes), len(nodes)/2+1)]
	setWallClocks := func(off time.Duration) {
		for _, n := range nodes {
			s.logf("the wall clock of %v is wrong by %v", n.id, off)
			n.SetWall(off)
		}
	}
	lasts := between(s.rng, time.Second, longestLeap)
	s.nextLeap = s.queue.now + lasts + leapsApart
	setWallClocks(off)
	s.endLater(lasts, lasts, func() { setWallClocks(0) })
}

// leapClocks turns a plan into one with clockLeap, often on one or two nodes. No node restarts or joins: one that
// starts with a wrong clock has nothing to compare it with, which the fault "clock" covers.
func (p *Plan) leapClocks(rng *rand.Rand) {
	o := &p.Options
	o.Nodes = pick(rng, 1, 1, 2, 3, 3, 5)
	o.Replicas = 1 + 2*min((o.Nodes-1)/2, 1)
	o.Controlled, o.AuditEvery, o.Splits = false, 0, placement.SplitLimits{}
	p.Moves, p.Severed, p.Slow = Moves{}, SeveredNot, SlowNothing
	mild := kindsNamed([]string{"isolate", "slow-disk", "reset"})
	p.Faults = append(drawFaults(rng, mild, rng.IntN(3), slowestFactor), Fault{Name: clockLeap, Mean: time.Second})
	slices.SortFunc(p.Faults, func(a, b Fault) int { return strings.Compare(a.Name, b.Name) })
}
