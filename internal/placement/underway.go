package placement

import (
	"slices"

	"github.com/katakv/katakv"
)

// nodesAfterMove returns the nodes of a shard's voters once its current replica move, if any, has finished. Planning
// uses these, so that it does not plan the same move again. A move whose target is not active will be cancelled, so it
// changes nothing.
func (m *Map) nodesAfterMove(s *Shard) []katakv.NodeID {
	var nodes []katakv.NodeID
	willFinish := s.MoveStage() == MoveCopying && !m.targetInactive(s)
	for _, r := range s.Replicas {
		if r.Votes() && !(willFinish && r.ID == s.Move.Source) || willFinish && s.Move.adds(r.ID) {
			nodes = append(nodes, r.Node)
		}
	}
	return nodes
}

// targetInactive reports whether the shard is being copied to a node that should have no replicas.
func (m *Map) targetInactive(s *Shard) bool {
	if s.MoveStage() != MoveCopying {
		return false
	}
	return slices.ContainsFunc(s.Targets(), func(r Replica) bool { return m.Node(r.Node).State != NodeActive })
}

// PlanCancels returns the cancellations of moves whose target has been drained or declared dead meanwhile. [Plan]
// assumes that they are carried out.
func PlanCancels(m *Map) []CancelMove {
	var cancels []CancelMove
	for i := range m.Shards {
		if s := &m.Shards[i]; m.targetInactive(s) {
			cancels = append(cancels, CancelMove{Shard: s.ID, Configured: s.Configured})
		}
	}
	return cancels
}
