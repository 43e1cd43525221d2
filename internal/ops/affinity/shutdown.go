package affinity

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// ShutdownInterval is the time between two steps of a [Shutdown]. Peers normally confirm gossip within it.
	ShutdownInterval = time.Second
	// settleTime outlasts a brief network partition, and the exit of a peer that has decided to stop.
	settleTime = 30 * time.Second
	// minTolerantReplicas is the least number of replicas that keeps a quorum when one stops.
	minTolerantReplicas = 3
)

// Intent is why all running nodes were asked to stop. Only the orchestrator knows: to the nodes, an update of a
// degraded cluster looks the same as its removal.
type Intent int

// The intents of an orchestrator.
const (
	IntentUnknown  Intent = iota
	IntentRestart         // the nodes will be replaced, and the cluster must stay available
	IntentTeardown        // the whole cluster is to stop
)

// Shutdown decides when a node that was asked to stop can do so without costing a shard its quorum, or its last
// ready search index.
//
// A node that gossips Leaving without Postponed claims the right to stop, and its peers count it as missing. It stops
// only if the peers that have confirmed its claim, and make none themselves, are a quorum of each of its shards. So of
// two nodes that need each other, at least one sees the other's claim and withdraws its own.
type Shutdown struct {
	Self katakv.NodeID
	// Delay is how long the node keeps serving after each claim, while load balancers notice that it is not ready.
	Delay time.Duration
	// Intent is the orchestrator's latest answer. It matters only while [NoneStays].
	Intent Intent
	// Postponed must be gossiped before the next step.
	Postponed bool

	degraded            bool          // a member was down at the first step
	claimedAt, neededAt time.Duration // the latest claim, and the latest step at which the node was of use
	safe                int           // consecutive steps
}

// Step reports whether a node that was asked to shut down may stop now. Normally it may once no quorum depends on it.
// It need not wait for that if the cluster cannot tolerate the loss of a node anyway, if the whole cluster is being
// stopped, or if no quorum is left to protect.
//
// now is the time since the first step. behind are the nodes that have lagging replicas, or have not confirmed the
// current value of Postponed.
func (s *Shutdown) Step(now time.Duration, m *placement.Map, reports []Report, behind []katakv.NodeID) (stop bool) {
	if m == nil || !tolerant(m) {
		return now >= s.Delay
	}
	if now == 0 {
		s.degraded = slices.ContainsFunc(reports, func(r Report) bool { return !r.Heard })
	}
	noneStays := NoneStays(reports)
	if !noneStays || inQuorum(m, reports, s.Self) {
		s.neededAt = now
	}
	switch {
	case noneStays && s.Intent == IntentTeardown:
		return true
	case now-s.claimedAt < max(s.Delay, ShutdownInterval):
		return false
	case s.Intent == IntentUnknown && !s.degraded && AllLeave(reports): // all members were stopped together
		return true
	case now-s.neededAt > settleTime: // no quorum is left to protect, and a restart may be the repair
		return true
	}
	return s.takeTurn(now, m, slices.Clone(reports), behind)
}

// takeTurn lets nodes that shut down concurrently stop one at a time. A node's claim is its gossip that it is about to
// stop. takeTurn returns true if the claim stands and neither a quorum nor a shard's last search index depends on the
// node. If one does, it withdraws the claim (Postponed), and renews it once stopping is safe. It modifies reports.
func (s *Shutdown) takeTurn(now time.Duration, m *placement.Map, reports []Report, behind []katakv.NodeID) bool {
	ahead := 0
	for i := range reports {
		r := &reports[i]
		// From here on, Leaving means that a quorum cannot count on the peer. One that has postponed its shutdown still
		// votes. One that lags, or has not confirmed our claim, is not reliable.
		r.Leaving = r.Leaving && !r.Postponed || slices.Contains(behind, r.Node)
		if r.Heard && r.Postponed && r.Node < s.Self {
			ahead++
		}
	}
	switch {
	case !Dispensable(m, reports, s.Self) || hasAnyLastIndex(m, reports, s.Self):
		s.Postponed, s.safe = true, 0
	case !s.Postponed:
		return true
	default:
		// Waiting nodes claim in the order of their ids, two steps apart, so that their claims do not collide again.
		if s.safe++; s.safe > 2*ahead {
			s.Postponed, s.claimedAt = false, now
		}
	}
	return false
}

// NoneStays reports whether every node that is heard is shutting down.
func NoneStays(reports []Report) bool {
	return !slices.ContainsFunc(reports, func(r Report) bool { return r.Heard && !r.Leaving })
}

// AllLeave reports whether every member is shutting down, or has shut down gracefully.
func AllLeave(reports []Report) bool {
	return !slices.ContainsFunc(reports, func(r Report) bool { return !r.Leaving })
}

// tolerant reports whether a cluster can keep its quorums when a node stops.
func tolerant(m *placement.Map) bool {
	return min(m.Settings.Replicas, len(m.Nodes)) >= minTolerantReplicas
}

// inQuorum reports whether a node is still part of a working quorum: in at least one shard with a replica on it, a
// majority of the voters is reachable. If not, delaying its shutdown protects nothing.
func inQuorum(m *placement.Map, reports []Report, node katakv.NodeID) bool {
	return slices.ContainsFunc(m.Shards, func(s placement.Shard) bool {
		heard := 0
		for _, replica := range s.Replicas { // during a move, a learner of the map may already vote
			if find(reports, replica.Node).Heard {
				heard++
			}
		}
		_, member := s.ReplicaOn(node)
		return member && 2*heard > len(s.Voters())
	})
}
