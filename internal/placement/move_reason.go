package placement

import (
	"slices"

	"github.com/katakv/katakv"
)

// MoveReason says why a replica moves. It is empty for a move that an operator has requested.
type MoveReason string

// The reasons.
const (
	ReasonDeadNode       MoveReason = "dead-node"       // the source is dead
	ReasonMissingReplica MoveReason = "missing-replica" // the shard has too few replicas
	ReasonQuarantine     MoveReason = "quarantine"      // an audit has found the source damaged
	ReasonFullDisk       MoveReason = "full-disk"       // the source is running out of space
	ReasonDrain          MoveReason = "drain"           // the source is draining
	ReasonZone           MoveReason = "zone"            // the source's zone has too many of the shard's replicas
	ReasonSurplusReplica MoveReason = "surplus-replica" // the shard has too many replicas
	ReasonEvenCounts     MoveReason = "even-counts"     // nodes should have equally many replicas
	ReasonEvenDisks      MoveReason = "even-disks"      // disks should be equally full
)

// MoveReasons has all reasons, the most urgent first.
var MoveReasons = []MoveReason{
	ReasonDeadNode, ReasonMissingReplica, ReasonQuarantine, ReasonFullDisk, ReasonDrain, ReasonZone,
	ReasonSurplusReplica, ReasonEvenCounts, ReasonEvenDisks,
}

// OnlyBalances reports whether nothing is at risk without the move.
func (r MoveReason) OnlyBalances() bool { return r == ReasonEvenCounts || r == ReasonEvenDisks }

func (r MoveReason) rank() int { return slices.Index(MoveReasons, r) }

// reasonFor returns the reason for one of the moves that take a shard from the nodes before to the positions after.
func (p *planner) reasonFor(move *BeginMove, before []katakv.NodeID, after []int) MoveReason {
	if move.Source == 0 {
		return ReasonMissingReplica
	}
	switch source := p.m.Node(move.Source); {
	case source.State == NodeDead:
		return ReasonDeadNode
	case source.State == NodeDraining:
		return ReasonDrain
	case move.Target == 0:
		return ReasonSurplusReplica
	case p.crowdsZone(p.position[source.ID], p.positions(before), after):
		return ReasonZone
	case slices.Contains(p.ms.Full, source.ID):
		return ReasonFullDisk
	case p.packed:
		return ReasonEvenDisks
	}
	return ReasonEvenCounts
}

// crowdsZone reports whether the zone of a node has more of a shard's members before than any zone has after.
func (p *planner) crowdsZone(node int, before, after []int) bool {
	crowd := countInZone(before, p.zone, p.zone[node])
	return !slices.ContainsFunc(after, func(n int) bool { return countInZone(after, p.zone, p.zone[n]) >= crowd })
}
