package controller

import (
	"cmp"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// stallTime is how long a copy may make no progress before its move is reconsidered. It outlasts the restart of a
	// node and an election.
	stallTime = 30 * time.Second
	// A copy also gets 1/stallShare of the time for which it has advanced: installing a large one takes longer, and
	// more is lost by giving it up.
	stallShare = 4
	// maxRestarts is how often a copy may start again from zero, and still make progress by getting further.
	maxRestarts = 1

	// After a copy to a node has stalled, repairs prefer other nodes for repairsAvoidTime, although small shards may
	// arrive there between its failures. Moves for balance wait for balanceAvoidTime, in which a copy that is still
	// stalled is noticed again.
	repairsAvoidTime, balanceAvoidTime = 10 * time.Minute, 2 * stallTime
)

// copyProgress follows the copy of one move.
type copyProgress struct {
	target          katakv.ReplicaID
	began, advanced time.Duration
	// reconsidered is when the stalled move was last found to be without an alternative.
	reconsidered time.Duration
	// sent is the latest progress of a snapshot. mostSent does not fall when that starts again.
	sent, mostSent, behind uint64
	restarts               int
}

// observe records the latest report of the copy to a replica.
func (p *copyProgress) observe(now time.Duration, target katakv.ReplicaID, report wire.Copy, isReady bool) {
	if p.target != target {
		*p = copyProgress{target: target, began: now, advanced: now}
	}
	isReported := report.Shard != 0 || report.Node != 0
	catchesUp := isReported && report.Behind < p.behind
	if report.Sent > 0 && report.Sent < p.sent {
		p.restarts++
	}
	getsFurther := report.Sent > p.mostSent && p.restarts <= maxRestarts
	if isReady || catchesUp || getsFurther {
		p.advanced = now
	}
	if isReported {
		p.sent, p.mostSent, p.behind = cmp.Or(report.Sent, p.sent), max(p.mostSent, report.Sent), report.Behind
	}
}

// isStalled reports whether the move is due to be reconsidered.
func (p *copyProgress) isStalled(now time.Duration) bool {
	return now-max(p.advanced, p.reconsidered) >= stallTime+(p.advanced-p.began)/stallShare
}

// abandonMoves cancels the copies to disks that have become short of space, and the stalled ones that hold up a move
// which is needed. A stalled copy that holds up nothing goes on, since it may still succeed.
func (c *Controller) abandonMoves(d *pendingChanges) {
	for i := range c.m.Shards {
		s := &c.m.Shards[i]
		if s.MoveStage() != placement.MoveCopying {
			continue
		}
		w, targets := c.watched[s.ID], s.Targets()
		isReady := len(w.status.Ready) >= len(targets) && w.status.Configured == s.Configured
		w.progress.observe(c.now, s.Move.Target, c.copies[s.ID], isReady)
		fillsDisk := slices.ContainsFunc(targets, func(r placement.Replica) bool {
			return slices.Contains(c.measurements.Full, r.Node)
		})
		cancel := placement.Change{CancelMove: &placement.CancelMove{Shard: s.ID, Configured: s.Configured}}
		switch {
		case isReady: // it has its space already
		case fillsDisk:
			d.add(cancel)
		case w.progress.isStalled(c.now) && !d.m.Settings.Hold:
			w.progress.reconsidered = c.now
			c.recordStall(targets, w.status.Ready)
			if c.gainsByCancel(d.m, s, cancel) {
				d.add(cancel)
			}
		}
	}
}

// recordStall remembers the nodes of the targets that have not caught up.
func (c *Controller) recordStall(targets []placement.Replica, ready []katakv.ReplicaID) {
	for _, r := range targets {
		if !slices.Contains(ready, r.ID) {
			c.lastStall[r.Node] = c.now
		}
	}
}

// hasStalled reports whether a copy to the node has stalled within a time.
func (c *Controller) hasStalled(node katakv.NodeID, within time.Duration) bool {
	at, stalled := c.lastStall[node]
	return stalled && c.now-at < within
}

// unreliableNodes returns the nodes to which a copy has stalled, or would, in the order of the map.
func (c *Controller) unreliableNodes(m *placement.Map) (nodes []katakv.NodeID) {
	for i := range m.Nodes {
		n := &m.Nodes[i]
		since, isSilent := c.silentSince[n.ID]
		isUnreliable := c.hasStalled(n.ID, repairsAvoidTime) || isSilent && c.now-since >= stallTime
		if isUnreliable && n.State == placement.NodeActive {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}

// gainsByCancel reports whether cancelling the move of s lets a needed move go to a reliable node. That may be a move
// of the same shard. If the cancelled one only balances, it may be any, since moves at a time are limited.
func (c *Controller) gainsByCancel(m *placement.Map, s *placement.Shard, cancel placement.Change) bool {
	next, err := m.Apply(cancel)
	if err != nil {
		return false
	}
	ms := c.currentMeasurements(next)
	moves := append(placement.PlanRebuilds(next, ms), placement.PlanMoves(next, ms).Moves...)
	return slices.ContainsFunc(placement.PairAdditions(next, moves), func(move placement.BeginMove) bool {
		isHeldUp := move.Shard == s.ID || s.Move.Reason.OnlyBalances()
		isUnreliable := slices.Contains(ms.Unreliable, move.Target) || slices.Contains(ms.Unreliable, move.SecondTarget)
		return isHeldUp && !isUnreliable && !move.Reason.OnlyBalances()
	})
}
