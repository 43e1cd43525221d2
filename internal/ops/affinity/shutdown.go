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
	// abandonedSteps is how long a node waits while it hears only nodes that shut down too. It outlasts a brief network
	// partition, and lets a degraded cluster be stopped.
	abandonedSteps = 30
	// minTolerantReplicas is the least number of replicas that keeps a quorum when one stops.
	minTolerantReplicas = 3
)

// Shutdown decides when a node that was asked to stop can do so without costing a shard its quorum.
//
// A node that gossips Leaving without Postponed claims the right to stop, and its peers count it as missing. It stops
// only if the peers that have confirmed its claim, and make none themselves, are a quorum of each of its shards. So of
// two nodes that need each other, at least one sees the other's claim and withdraws its own.
type Shutdown struct {
	Self katakv.NodeID
	// Postponed must be gossiped before the next step.
	Postponed bool

	safe, abandoned int // consecutive steps
}

// Step reports whether the node may stop now. behind are the nodes that have lagging replicas, or have not confirmed
// the current value of Postponed.
func (s *Shutdown) Step(m *placement.Map, reports []Report, behind []katakv.NodeID) (stop bool) {
	if m == nil || min(m.Settings.Replicas, len(m.Nodes)) < minTolerantReplicas || s.clusterStops(reports) {
		return true
	}
	reports, ahead := slices.Clone(reports), 0
	for i := range reports {
		r := &reports[i]
		r.Leaving = r.Leaving && !r.Postponed || slices.Contains(behind, r.Node)
		if r.Heard && r.Postponed && r.Node < s.Self {
			ahead++
		}
	}
	switch {
	case !Dispensable(m, reports, s.Self):
		s.Postponed, s.safe = true, 0
	case !s.Postponed:
		return true
	default:
		// Waiting nodes claim in the order of their ids, two steps apart, so that their claims do not collide again.
		s.safe++
		s.Postponed = s.safe <= 2*ahead
	}
	return false
}

// clusterStops reports whether no node remains for which to keep a quorum.
func (s *Shutdown) clusterStops(reports []Report) bool {
	s.abandoned++
	if slices.ContainsFunc(reports, func(r Report) bool { return r.Heard && !r.Leaving }) {
		s.abandoned = 0
	}
	return s.abandoned > abandonedSteps || !slices.ContainsFunc(reports, func(r Report) bool { return !r.Leaving })
}
