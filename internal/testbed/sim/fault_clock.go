package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// clockLeap is the fault that makes the wall clocks of a majority, or of all nodes, wrong alike for some seconds. TTLs
// must stay exact: running nodes hold back a leap forward, and shards shift expiry times when they follow a step back
// and its correction.
const clockLeap = "clock-leap"

// staleBoot is the fault in which all machines lose their power for a week, and boot with about the time at which they
// stopped, as without battery clocks. NTP then corrects one after the other.
const staleBoot = "stale-boot"

// clockFaults are only drawn by [Plan.leapClocks] and [Plan.bootStale].
var clockFaults = []faultKind{
	{clockLeap, time.Second, (*strike).leapClocks},
	{staleBoot, 5 * time.Second, (*strike).bootStale},
}

// hasInexactClocks reports whether keys may expire early or late by the simulation's time.
func hasInexactClocks(faults []Fault) bool {
	return slices.ContainsFunc(faults, func(f Fault) bool { return f.Name == "clock" || f.Name == staleBoot })
}

const (
	// leapingShare is the share of plans with clockLeap.
	leapingShare = 0.08
	// staleBootShare is the share of the other plans with staleBoot.
	staleBootShare = 0.05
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

// bootStale turns a plan into one whose only fault is staleBoot.
func (p *Plan) bootStale(rng *rand.Rand) {
	p.leapClocks(rng)
	p.Faults = []Fault{{Name: staleBoot, Mean: 5 * time.Second}}
}

// bootStale strikes once in a run. It checks that a key whose TTL has ended during the outage is gone.
func (s *strike) bootStale() {
	const outage, settling = 7 * 24 * time.Hour, 15 * time.Second
	if s.strikes[staleBoot] > 1 {
		return
	}
	ask := func(op command.Operation, done func(command.Reply)) {
		batch := &router.Batch{Calls: []router.Call{{Operation: op}}}
		s.anyNode().submit(firstExpiring, batch, func(calls []router.Call) { done(calls[0].Reply) })
	}
	ask(commandOn("set", "expiring:token", "v", "ex", "3600"), func(command.Reply) {})
	s.endLater(time.Second, 2*time.Second, func() {
		stale := pick(s.rng, 0, -40*time.Second, -time.Hour)
		s.logf("the power fails for %v, and the machines boot %v behind their last time", outage, -stale)
		for _, n := range s.nodes {
			n.Crash()
			s.endLater(0, time.Second, func() { n.BootWithWall(stale) })
			s.endLater(2*time.Second, longestLeap, func() { n.SetWall(outage) })
		}
		s.endLater(settling, settling, func() {
			ask(commandOn("ttl", "expiring:token"), func(ttl command.Reply) {
				if ttl.Int > 0 {
					s.fail(fmt.Errorf("a key with a TTL of an hour has %d s left after %v", ttl.Int, outage))
				}
			})
		})
	})
}
