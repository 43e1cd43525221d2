package controller

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
)

// advanceMoves proposes the next step of every replica move and shard split whose leader has reported that the previous
// step is complete. A move first copies the shard to a learner, then promotes the learner to a voter, and then finishes
// by removing the replica that leaves. The moves of [placement.PlanCancels] are canceled first.
func (c *Controller) advanceMoves(d *pendingChanges) {
	for _, cancel := range placement.PlanCancels(d.m) {
		d.add(placement.Change{CancelMove: &cancel})
	}
	for i := range c.m.Shards {
		s := &c.m.Shards[i]
		w := c.watched[s.ID]
		if w == nil {
			continue
		}
		// The leader's report counts only if its Raft group has reached the membership that the map asks for.
		upToDate := w.status.Configured == s.Configured
		if s.Splitting && upToDate { // only a leader of the new shard can have answered, so the split is complete
			d.add(placement.Change{FinishSplit: &placement.FinishSplit{Shard: s.ID}})
		}
		switch s.MoveStage() {
		case placement.MoveCopying:
			if upToDate && c.mayPromote(s, w.status.Ready) {
				d.add(placement.Change{PromoteMove: &placement.PromoteMove{Shard: s.ID, Configured: s.Configured}})
			}
		case placement.MovePromoted, placement.MoveCancelled:
			if upToDate {
				d.add(placement.Change{FinishMove: &placement.FinishMove{Shard: s.ID, Configured: s.Configured}})
			}
			if upToDate && s.MoveStage() == placement.MoveCancelled {
				c.plannedMoves.moves = nil // the plan lacks the move that must take the place of this one
			}
		}
	}
}

// mayPromote reports whether the targets of the shard's move, which are learners, may become voters. All must be in
// ready, the learners that have caught up. A single target is promoted only if a majority of the new voters is live,
// and searches do not depend on the replica that leaves. Two targets take a shard from one voter to three. Both must be
// reachable: if one were lost already, the quorum would depend on the other.
func (c *Controller) mayPromote(s *placement.Shard, ready []katakv.ReplicaID) bool {
	targets := s.Targets()
	if slices.ContainsFunc(targets, func(r placement.Replica) bool { return !slices.Contains(ready, r.ID) }) {
		return false
	}
	if len(targets) > 1 {
		return c.isHeard(targets[0].Node) && c.isHeard(targets[1].Node)
	}
	return c.keepsMajority(s, s.Move.Source, targets[0].Node) && c.keepsIndexes(s, s.Move.Source)
}

// keepsIndexes reports whether removing a replica, if there is one, leaves the shard's searches as available as they
// are.
func (c *Controller) keepsIndexes(s *placement.Shard, removed katakv.ReplicaID) bool {
	r, found := s.Replica(removed)
	return !found || !affinity.HasLastIndex(s, c.liveness.Reports, r.Node)
}

// keepsMajority reports whether most voters of the shard are on live nodes after one replica is removed and another is
// added on a node. Zero means that none is removed, or none added.
func (c *Controller) keepsMajority(s *placement.Shard, removed katakv.ReplicaID, added katakv.NodeID) bool {
	voters, live := 0, 0
	count := func(node katakv.NodeID) {
		voters++
		if c.isLive(node) {
			live++
		}
	}
	for _, r := range s.Voters() {
		if r.ID != removed {
			count(r.Node)
		}
	}
	if added != 0 {
		count(added)
	}
	return 2*live > voters
}
