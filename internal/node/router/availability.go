package router

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// leaderCheckInterval is how often a busy coordinator has the leaders of all shards checked.
	leaderCheckInterval = 100 * time.Millisecond
	// outageLinger is for how long after the last sign of a missing leader the coordinator forms no groups. It spans
	// several ticks, each of which renews it during an outage.
	outageLinger = 300 * time.Millisecond
)

// availability implements [coordinator.Placement].
type availability struct {
	cluster *clusterView
	now     *time.Duration

	checkAt, outageUntil time.Duration
}

func (a *availability) noteOutage() { a.outageUntil = *a.now + outageLinger }

// Available implements [coordinator.Placement].
func (a *availability) Available() bool {
	if *a.now >= a.checkAt {
		a.checkAt = *a.now + leaderCheckInterval
		if slices.ContainsFunc(a.cluster.topology.Map.Shards, func(s placement.Shard) bool {
			return s.Slots != nil && (s.Splitting || a.cluster.liveLeader(s.ID) == 0)
		}) {
			a.noteOutage()
		}
	}
	return *a.now >= a.outageUntil
}

// SameNodes implements [coordinator.Placement].
func (a *availability) SameNodes(first, second katakv.Slot) bool {
	x, _ := a.cluster.topology.ShardAt(first)
	y, _ := a.cluster.topology.ShardAt(second)
	for i := range x.Replicas {
		if _, found := y.ReplicaOn(x.Replicas[i].Node); !found {
			return false
		}
	}
	return len(x.Replicas) == len(y.Replicas)
}

// LeadsHere implements [coordinator.Placement].
func (a *availability) LeadsHere(s katakv.Slot) bool {
	shard, _ := a.cluster.topology.ShardAt(s)
	return a.cluster.liveLeader(shard.ID) == a.cluster.self
}

// isSharedPart reports whether g carries a part of several grouped transactions. Such a part never waits for an
// election, because some of them may not need its shard.
func (g *group) isSharedPart() bool {
	if g.batch == nil || g.batch.request == nil {
		return false
	}
	t := g.batch.request.Transaction
	return t != nil && len(t.Members) > 0
}

// abandonSharedParts stops waiting for shared parts whose shard has lost its leader since they were sent.
func (r *Router) abandonSharedParts() {
	for _, g := range r.deadlines.active {
		if g.state != answered && g.isSharedPart() && r.cluster.liveLeader(g.request.Shard) == 0 {
			r.timeOut(g)
		}
	}
}
