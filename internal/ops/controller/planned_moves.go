package controller

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// unevenTime is how long disks must be uneven before replicas move for that. Sizes rise and fall with compactions. For
// as long after a change of the nodes, moves begin at once, since the cause is known.
const unevenTime = time.Minute

// plannedMoves are the moves of the last plan that have not begun yet. The plan is kept while it advances, because one
// that evens out disks goes further than a new plan would.
type plannedMoves struct {
	moves []placement.BeginMove
	// awaitsSpace is set if the plan has further moves, which fit nowhere.
	awaitsSpace bool

	// The plan was made for these. remeasured is set if sizes or disks have changed since.
	nodes      []placement.Node
	settings   placement.Settings
	growth     placement.Growth
	unreliable []katakv.NodeID
	remeasured bool

	// idleEpoch is the newest epoch of the map at which no replica had to move.
	idleEpoch katakv.Epoch
	// nodesChanged is when the first plan for the present nodes was made. While isUneven is set, all plans since
	// unevenSince have had moves that even out disks.
	nodesChanged, unevenSince time.Duration
	isUneven                  bool
}

// SetMeasurements sets the disks of nodes, the sizes of shards and the progress of copies. The controller keeps them.
func (c *Controller) SetMeasurements(ms placement.Measurements, copies map[katakv.ShardID]wire.Copy) {
	p, before := &c.plannedMoves, &c.measurements
	if !reflect.DeepEqual(before, &ms) {
		p.remeasured, p.idleEpoch = true, 0
	}
	if !slices.Equal(before.Full, ms.Full) || len(before.Nodes) != len(ms.Nodes) {
		p.moves = nil
	}
	c.measurements, c.copies = ms, copies
}

// currentMeasurements returns the measurements, with the nodes of m that are unreliable now.
func (c *Controller) currentMeasurements(m *placement.Map) *placement.Measurements {
	ms := c.measurements
	ms.Unreliable = c.unreliableNodes(m)
	return &ms
}

// planMoves returns the replica moves that have not begun yet, the most urgent first. It makes a new plan when the last
// one is used up or outdated.
func (c *Controller) planMoves(m *placement.Map) []placement.BeginMove {
	p, ms := &c.plannedMoves, c.currentMeasurements(m)
	if p.idleEpoch == m.Epoch {
		return nil
	}
	if !slices.Equal(p.nodes, m.Nodes) {
		p.moves, p.nodesChanged = nil, c.now
	}
	isStuck := p.awaitsSpace || len(c.watched) == 0
	mayRepairElsewhere := !slices.Equal(p.unreliable, ms.Unreliable) && slices.ContainsFunc(p.moves, isNeeded)
	isOutdated := p.settings != m.Settings || p.growth != m.Growth || p.remeasured && isStuck || mayRepairElsewhere
	if len(p.moves) > 0 && !isOutdated {
		return p.moves
	}
	plan := placement.PlanMoves(m, ms)
	p.moves, p.awaitsSpace = placement.PairAdditions(m, plan.Moves), len(plan.Waiting) > 0
	p.nodes, p.settings, p.growth, p.unreliable, p.remeasured = m.Nodes, m.Settings, m.Growth, ms.Unreliable, false
	if !p.isUneven {
		p.unevenSince = c.now
	}
	p.isUneven = slices.ContainsFunc(p.moves, evensDisks)
	return p.moves
}

func isNeeded(move placement.BeginMove) bool   { return !move.Reason.OnlyBalances() }
func evensDisks(move placement.BeginMove) bool { return move.Reason == placement.ReasonEvenDisks }

// beginPlanned begins as many of the planned moves as the limits allow.
func (c *Controller) beginPlanned(d *pendingChanges) {
	if d.m.Settings.Hold {
		return
	}
	moves := c.planMoves(d.m)
	c.plannedMoves.moves = c.beginMoves(d, moves)
	if len(moves) == 0 && countActiveMoves(d.m).total == 0 {
		c.plannedMoves.idleEpoch = d.m.Epoch
	}
}

// beginMoves proposes to begin as many of the replica moves as the concurrency limits and the live nodes allow, and
// returns the others. While a needed move waits for its turn, none begins for balance. A move that the map rejects is
// stale, and is dropped. If one no longer fits, all are dropped, so that a new plan is made.
func (c *Controller) beginMoves(d *pendingChanges, moves []placement.BeginMove) (left []placement.BeginMove) {
	active, limit := countActiveMoves(d.m), cmp.Or(d.m.Settings.Moves, c.limits.Moves)
	// A stalled repair without another target goes on. It must not hold up the other repairs of its source.
	for _, move := range d.m.RunningMoves() {
		if isNeeded(move) && c.hasStalled(move.Target, repairsAvoidTime) {
			active.byNode[move.Source]--
		}
	}
	neededWaits := false
	for i, move := range moves {
		if active.total >= limit || len(d.changes) == maxChanges {
			return append(left, moves[i:]...)
		}
		// A move for balance must not overtake another of its shard: it would be cancelled if that is a repair.
		followsOther := len(left) > 0 && left[len(left)-1].Shard == move.Shard
		yields := !isNeeded(move) && (followsOther || neededWaits)
		nodeMoves := max(active.byNode[move.Source], active.byNode[move.Target], active.byNode[move.SecondTarget])
		switch {
		case yields, !c.isDue(move), !c.mayBegin(d.m, &move):
			left = append(left, move)
		case nodeMoves >= c.limits.NodeMoves:
			left, neededWaits = append(left, move), neededWaits || isNeeded(move)
		case !c.measurements.Fits(d.m, &move):
			return nil
		case d.begin(move):
			active.add(move.Source, move.Target, move.SecondTarget)
		}
	}
	return left
}

// begin adds the start of a move, as [pendingChanges.add] does.
func (d *pendingChanges) begin(move placement.BeginMove) bool {
	if d.m.FeatureLevel < feature.MeasuredPlacement {
		move.Reason = ""
	}
	return d.add(placement.Change{BeginMove: &move})
}

// isDue reports whether the measurements justify a move now. See unevenTime, for which a source does not wait that
// has used two thirds of its space.
func (c *Controller) isDue(move placement.BeginMove) bool {
	isRisky := !isNeeded(move) && c.hasStalled(move.Target, balanceAvoidTime)
	if isRisky || !c.measurements.Knows(&move) {
		return false
	}
	if !evensDisks(move) {
		return true
	}
	p, source := &c.plannedMoves, c.measurements.Nodes[move.Source]
	isLasting, hasCause := c.now-p.unevenSince >= unevenTime, p.unevenSince-p.nodesChanged < unevenTime
	isPressing := 2*source.Room() < source.DataBytes
	return isLasting || hasCause || isPressing
}

// mayBegin reports whether the nodes that are alive allow a replica move. Its targets must be. A move without a target
// removes its source replica at once, so the remaining voters must have a live majority, and searches must not depend
// on that replica.
func (c *Controller) mayBegin(m *placement.Map, move *placement.BeginMove) bool {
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
	for _, move := range m.RunningMoves() {
		active.add(move.Source, move.Target, move.SecondTarget)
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
