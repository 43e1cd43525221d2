package affinity

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// A node becomes preferred when its plain port receives gainPercent of the cluster's operations, and stays so down
	// to keepPercent. Both exceed the half that each of two nodes gets behind a load balancer.
	gainPercent, keepPercent = 80, 60
	// gainRate is the load, in operations per second, below which forwarding costs too little to move leaders for it.
	gainRate = 200
	// idleRate is the load below which the distribution of requests means nothing, as with health checks.
	idleRate = 20

	// gainAfter and loseAfter are how long the traffic must call for a change. A shift from one node to another thus
	// moves each leader once, without an even spread in between.
	gainAfter, loseAfter = 3 * time.Second, 5 * time.Second
	// idleAfter is how long leaders stay on the preferred node without traffic.
	idleAfter = time.Minute
	// strainedAfter is how long the preferred node may be short of CPU or cache: time to warm its cache.
	strainedAfter = 30 * time.Second

	// Each move of the leaders to a node after the first doubles gainAfter, up to maxPenalty: 13 minutes. One doubling
	// is undone every forgiveAfter. So traffic that keeps shifting ends up with an even spread.
	maxPenalty   = 9
	forgiveAfter = 10 * time.Minute
)

// Policy chooses the preferred node. The zero value is ready. It remembers only timers, so a new controller may start
// with a new Policy.
type Policy struct {
	// preferred is the preferred node in the map of the last call.
	preferred katakv.NodeID
	// candidate is the other node that has had most of the traffic, for as long as dominant says.
	candidate                           katakv.NodeID
	dominant, dispersed, idle, strained streak

	penalty   int
	penaltyAt time.Duration
}

// streak measures how long a condition has held without interruption.
type streak struct {
	holds bool
	since time.Duration
}

// lasts records whether the condition holds now, and reports whether it has held for a duration.
func (s *streak) lasts(now time.Duration, holds bool, duration time.Duration) bool {
	if holds != s.holds {
		s.holds, s.since = holds, now
	}
	return holds && now-s.since >= duration
}

// Plan returns the change of the cluster map that sets or clears the preferred node, or nil if none is due. The
// preferred node leads all shards that it can, because most clients connect to it. There is none if the settings ask
// for evenly spread leaders, or if shards have only one replica. Call Plan at least every [MeterInterval].
func (p *Policy) Plan(now time.Duration, m *placement.Map, reports []Report) *placement.SetPreferred {
	p.observe(now, m.Affinity.Preferred)
	var next katakv.NodeID
	if m.Settings.LeaderPlacement != placement.LeadersEven && m.Settings.Replicas > 1 {
		next = p.choose(now, reports, &m.Settings)
	} else {
		p.dominant = streak{}
	}
	if next == p.preferred {
		return nil
	}
	return &placement.SetPreferred{Node: next}
}

// observe updates the policy from the preferred node in the current cluster map. A change of that node restarts its
// timers. Each newly preferred node also raises the penalty, an exponential backoff that keeps leaders from following
// traffic that shifts often. The penalty decays by one every forgiveAfter.
func (p *Policy) observe(now time.Duration, preferred katakv.NodeID) {
	if p.penalty > 0 && now-p.penaltyAt >= forgiveAfter {
		p.penalty, p.penaltyAt = p.penalty-1, now
	}
	if preferred == p.preferred {
		return
	}
	p.preferred, p.dispersed, p.idle, p.strained = preferred, streak{}, streak{}, streak{}
	if preferred != 0 {
		p.penalty, p.penaltyAt = min(p.penalty+1, maxPenalty), now
	}
}

// choose returns the node on which leaders should gather to save forwarding, or zero for an even spread. That is a
// healthy node whose plain port has received most of the cluster's operations for long enough. Failing that, it is the
// current preferred node for as long as [Policy.keeps] allows. The required time doubles with the penalty, so that
// leaders do not chase shifting traffic.
func (p *Policy) choose(now time.Duration, reports []Report, settings *placement.Settings) katakv.NodeID {
	total, busiest := uint64(0), &Report{}
	for i := range reports {
		r := &reports[i]
		if r.Silent {
			continue // its last report is out of date
		}
		if total += r.Plain + r.Other; r.Plain > busiest.Plain {
			busiest = r
		}
	}
	if busiest.Node != p.candidate {
		p.candidate, p.dominant = busiest.Node, streak{}
	}
	dominates := busiest.Plain >= gainRate && 100*busiest.Plain >= gainPercent*total
	suitable := busiest.Node != p.preferred && busiest.eligible() && !busiest.DiskNearlyFull && !busiest.Strained &&
		!busiest.Slow
	if p.dominant.lasts(now, dominates && suitable && !settings.Hold, gainAfter<<max(p.penalty-1, 0)) {
		return p.candidate
	}
	if p.preferred != 0 && p.keeps(now, find(reports, p.preferred), total, settings) {
		return p.preferred
	}
	return 0
}

// keeps reports whether the preferred node, whose report is r, should keep the leaders that have gathered on it. total
// is the cluster's operations per second. An unhealthy or stopping node loses them at once. A healthy one loses them
// when it has been overloaded, the cluster has been idle, or its share of the traffic has been low, each for some time.
func (p *Policy) keeps(now time.Duration, r *Report, total uint64, settings *placement.Settings) bool {
	if r.lost() || r.DiskNearlyFull || r.Slow {
		if r.Leaving {
			p.penalty = 0 // a rolling restart moves the clients several times, and leaders should keep up
		}
		return false
	}
	if p.strained.lasts(now, r.Strained, strainedAfter) {
		p.penalty, p.penaltyAt = maxPenalty, now // spreading ends the overload, and gathering would bring it back
		return false
	}
	// With size limits, leaders hold the access statistics for eviction. An idle period is no reason to lose those.
	hasCache := settings.Limits != placement.DatabaseLimits{}
	idle := p.idle.lasts(now, total < idleRate && !hasCache, idleAfter)
	dispersed := p.dispersed.lasts(now, total >= idleRate && 100*r.Plain < keepPercent*total, loseAfter)
	return !idle && !dispersed
}
