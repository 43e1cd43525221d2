package placement

import (
	"slices"

	"github.com/katakv/katakv"
)

// nodesAfterMove returns the nodes of a shard's voters once its current replica move, if any, has finished. Planning
// uses these, so that it does not plan the same move again. A move that will be cancelled changes nothing.
func (m *Map) nodesAfterMove(s *Shard) []katakv.NodeID {
	var nodes []katakv.NodeID
	willFinish := s.MoveStage() == MoveCopying && !m.mustCancel(s)
	for _, r := range s.Replicas {
		if r.Votes() && !(willFinish && r.ID == s.Move.Source) || willFinish && s.Move.adds(r.ID) {
			nodes = append(nodes, r.Node)
		}
	}
	return nodes
}

// mustCancel reports whether the shard is being copied to a node that should have no replicas, or to a worse zone
// without need. So it does for a copy for balance while the shard needs a repair: a shard has one move at a time.
func (m *Map) mustCancel(s *Shard) bool {
	if s.MoveStage() != MoveCopying {
		return false
	}
	return m.crowdsZoneNeedlessly(s) || slices.ContainsFunc(s.Replicas, func(r Replica) bool {
		state := m.Node(r.Node).State
		if s.Move.adds(r.ID) {
			return state != NodeActive
		}
		needsRepair := state == NodeDead && r.ID != s.Move.Source
		return needsRepair && s.Move.Reason.OnlyBalances()
	})
}

// crowdsZoneNeedlessly reports whether the dead or draining source of a shard's move is active again, and the move
// would spread the voters less evenly over zones.
func (m *Map) crowdsZoneNeedlessly(s *Shard) bool {
	if s.Move.Reason != ReasonDeadNode && s.Move.Reason != ReasonDrain {
		return false
	}
	source, _ := s.Replica(s.Move.Source)
	target, _ := s.Replica(s.Move.Target)
	from, to := m.Node(source.Node), m.Node(target.Node)
	if from == nil || from.State != NodeActive || from.Zone == to.Zone {
		return false
	}
	voters := map[string]int{}
	for _, r := range s.Voters() {
		if n := m.Node(r.Node); n.State == NodeActive {
			voters[n.Zone]++
		}
	}
	return voters[to.Zone] >= voters[from.Zone]
}

// PlanCancels returns the cancellations of moves whose target has been drained or declared dead meanwhile, of those
// that delay a repair, and of those that would crowd a zone although their source has returned. [PlanMoves] assumes
// that they are carried out.
func PlanCancels(m *Map) []CancelMove {
	var cancels []CancelMove
	for i := range m.Shards {
		if s := &m.Shards[i]; m.mustCancel(s) {
			cancels = append(cancels, CancelMove{Shard: s.ID, Configured: s.Configured})
		}
	}
	return cancels
}

// RunningMoves returns the moves under way, as the changes that began them.
func (m *Map) RunningMoves() (moves []BeginMove) {
	for i := range m.Shards {
		s := &m.Shards[i]
		if s.Move == nil {
			continue
		}
		source, _ := s.Replica(s.Move.Source)
		target, _ := s.Replica(s.Move.Target)
		second, _ := s.Replica(s.Move.SecondTarget)
		moves = append(moves, BeginMove{
			Shard: s.ID, Source: source.Node, Target: target.Node, SecondTarget: second.Node, Reason: s.Move.Reason,
		})
	}
	return moves
}
