package controller

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// plannedMoves are the moves of the last plan that have not begun yet. A new plan is made when none is left, or when
// nodes or settings have changed, because then other moves may be more urgent.
type plannedMoves struct {
	moves    []placement.BeginMove
	nodes    []placement.Node
	settings placement.Settings
	growth   placement.Growth
	full     []katakv.NodeID // the nodes whose disks are nearly full
	// idleEpoch is the newest epoch of the map at which no replica had to move.
	idleEpoch katakv.Epoch
}

// avoid sets the nodes whose disks are nearly full. If they are others than before, all moves are planned anew.
func (p *plannedMoves) avoid(full []katakv.NodeID) {
	if !slices.Equal(p.full, full) {
		p.full, p.moves, p.idleEpoch = full, nil, 0
	}
}

// plan returns the replica moves that have not begun yet, the most urgent first. It reuses the cached plan until that
// is used up, or the nodes or settings have changed. It returns nil for a map that is known to be balanced.
func (p *plannedMoves) plan(m *placement.Map) []placement.BeginMove {
	if p.idleEpoch == m.Epoch {
		return nil
	}
	if len(p.moves) == 0 || p.settings != m.Settings || p.growth != m.Growth || !slices.Equal(p.nodes, m.Nodes) {
		p.moves = placement.PairAdditions(m, placement.Plan(m, p.full...))
		p.nodes, p.settings, p.growth = m.Nodes, m.Settings, m.Growth
	}
	return p.moves
}

// beginPlanned begins as many of the planned moves as the limits allow.
func (c *Controller) beginPlanned(d *pendingChanges) {
	if d.m.Settings.Hold {
		return
	}
	moves := c.plannedMoves.plan(d.m)
	c.plannedMoves.moves = c.beginMoves(d, moves)
	if len(moves) == 0 && countActiveMoves(d.m).total == 0 {
		c.plannedMoves.idleEpoch = d.m.Epoch
	}
}

// beginMoves proposes to begin as many of the replica moves as the concurrency limits and the live nodes allow. It
// returns those that must wait. A move that the map rejects is stale, and is dropped.
func (c *Controller) beginMoves(d *pendingChanges, moves []placement.BeginMove) (left []placement.BeginMove) {
	active, limit := countActiveMoves(d.m), cmp.Or(d.m.Settings.Moves, c.limits.Moves)
	for i, move := range moves {
		if active.total >= limit || len(d.changes) == maxChanges {
			return append(left, moves[i:]...)
		}
		if !c.mayBegin(d.m, &move, &active) {
			left = append(left, move)
			continue
		}
		if d.add(placement.Change{BeginMove: &move}) { // a move that does not fit was planned for an older map
			active.add(move.Source, move.Target, move.SecondTarget)
		}
	}
	return left
}

// mayBegin reports whether a replica move may begin now. None of its nodes may be at the limit of concurrent moves, and
// its targets must be alive. A move without a target removes its source replica at once, so the remaining voters must
// have a live majority, and searches must not depend on that replica.
func (c *Controller) mayBegin(m *placement.Map, move *placement.BeginMove, active *activeMoves) bool {
	if max(active.byNode[move.Source], active.byNode[move.Target], active.byNode[move.SecondTarget]) >=
		c.limits.NodeMoves {
		return false
	}
	if move.SecondTarget != 0 {
		return c.isHeard(move.Target) && c.isHeard(move.SecondTarget)
	}
	if move.Target != 0 {
		return c.isLive(move.Target)
	}
	s := m.Shard(move.Shard)
	source, _ := s.ReplicaOn(move.Source)
	return c.keepsMajority(s, source.ID, 0) && c.keepsIndexes(s, source.ID)
}

// activeMoves counts the moves under way.
type activeMoves struct {
	total  int
	byNode map[katakv.NodeID]int // moves from or to a node
}

// countActiveMoves counts the moves in the map.
func countActiveMoves(m *placement.Map) activeMoves {
	active := activeMoves{byNode: map[katakv.NodeID]int{}}
	for i := range m.Shards {
		if s := &m.Shards[i]; s.Move != nil {
			source, _ := s.Replica(s.Move.Source)
			target, _ := s.Replica(s.Move.Target)
			second, _ := s.Replica(s.Move.SecondTarget)
			active.add(source.Node, target.Node, second.Node)
		}
	}
	return active
}

// add counts one more move, with its source and targets. Zero stands for no node, and is not counted.
func (a *activeMoves) add(nodes ...katakv.NodeID) {
	a.total++
	for _, id := range nodes {
		if id != 0 {
			a.byNode[id]++
		}
	}
}
