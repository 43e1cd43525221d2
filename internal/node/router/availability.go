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
	// A prepare of a group is late once it has taken lateFactor times as long as the slowest answered one, plus
	// lateMargin, which exceeds the pause for a restore point.
	lateFactor, lateMargin = 4, 50 * time.Millisecond
	// maxLateAfter keeps the abort well ahead of a takeover, which could commit the group without its replies.
	maxLateAfter = 500 * time.Millisecond
	// lateLinger is how long a late shard that stays silent suspends groups. By then its failure is detected.
	lateLinger = 2 * time.Second
)

// availability implements [coordinator.Placement].
type availability struct {
	cluster *clusterView
	now     *time.Duration

	checkAt, outageUntil time.Duration
	// late is the last shard whose prepare was abandoned. It suspends groups until it answers, or until lateUntil.
	late      katakv.ShardID
	lateUntil time.Duration
}

// recordAnswer records that a shard has answered a request of the transaction coordinator, sent at the given time. If
// that shard was late before, group commit may resume. For the prepares of a group commit, it also sets when the
// unanswered ones count as late and are abandoned. None is late before the primary participant, which has the first
// call, has answered, because only it can abort the group.
func (a *availability) recordAnswer(g *group, sent time.Duration) {
	if g.request.Shard == a.late {
		a.lateUntil = 0
	}
	b, t := g.batch, g.batch.request.Transaction
	if t != nil && len(t.Members) > 0 && b.Calls[0].Served.Index != 0 {
		b.lateAt = sent + lateFactor*(*a.now-sent) + lateMargin
	}
}

func (a *availability) recordOutage() { a.outageUntil = *a.now + outageLinger }

// Available implements [coordinator.Placement]: it reports whether transactions may commit in groups. They may not
// while a shard has no live leader, is splitting or has just been late, because one such shard would delay all members
// of a group.
func (a *availability) Available() bool { return a.HasLeaders() && *a.now >= a.lateUntil }

// HasLeaders implements [coordinator.Placement]. A shard that is splitting counts as leaderless. The scan of all shards
// runs at most once per leaderCheckInterval.
func (a *availability) HasLeaders() bool {
	if *a.now >= a.checkAt {
		a.checkAt = *a.now + leaderCheckInterval
		if slices.ContainsFunc(a.cluster.topology.Map.Shards, func(s placement.Shard) bool {
			return s.Slots != nil && (s.Splitting || a.cluster.liveLeader(s.ID) == 0)
		}) {
			a.recordOutage()
		}
	}
	return *a.now >= a.outageUntil
}

// SameNodes implements [coordinator.Placement]: it reports whether the shards of two slots have their replicas on the
// same nodes. Such shards lose their quorum together, but may have different leaders.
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

// SameLeader implements [coordinator.Placement].
func (a *availability) SameLeader(first, second katakv.Slot) bool {
	x, _ := a.cluster.topology.ShardAt(first)
	y, _ := a.cluster.topology.ShardAt(second)
	return a.cluster.liveLeader(x.ID) == a.cluster.liveLeader(y.ID)
}

// LeadsHere implements [coordinator.Placement].
func (a *availability) LeadsHere(s katakv.Slot) bool {
	shard, _ := a.cluster.topology.ShardAt(s)
	return a.cluster.liveLeader(shard.ID) == a.cluster.self
}

// isSharedPrepare reports whether g carries a prepare of grouped or merged transactions. Such a prepare never waits for
// an election, because some of the transactions may not need its shard.
func (g *group) isSharedPrepare() bool {
	if g.batch == nil || g.batch.request == nil {
		return false
	}
	t := g.batch.request.Transaction
	return t != nil && len(t.Members)+len(t.Merged) > 0
}

// abandonSharedPrepares times out those prepares of grouped or merged transactions that are late, or whose shard has
// lost its leader. The coordinator then aborts the attempt, so that the transactions which do not need that shard can
// continue. A late shard also suspends group commit for a while.
func (r *Router) abandonSharedPrepares() {
	a := &r.transactions.availability
	for _, g := range r.deadlines.active {
		switch {
		case g.ended() || !g.isSharedPrepare():
		case r.cluster.liveLeader(g.request.Shard) == 0:
			r.timeOut(g)
		// After maxLateAfter, the abort could race with another node's takeover, which would commit the transactions
		// without their replies.
		case g.batch.lateAt != 0 && g.batch.lateAt <= r.now && r.now-g.start(r.deadlines.timeout) <= maxLateAfter:
			a.late, a.lateUntil = g.request.Shard, r.now+lateLinger
			r.timeOut(g)
		}
	}
}
