package placement

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

// Shard is a range of slots served by one Raft group.
type Shard struct {
	ID katakv.ShardID `json:"id"`
	// Slots is the range served; nil for the meta shard.
	Slots    *slot.Range `json:"slots,omitempty"`
	Replicas []Replica   `json:"replicas"`
	// Leader is the node whose replica should lead whenever it can. This is how leaders are balanced over nodes.
	Leader katakv.NodeID `json:"leader"`
	// Pinned is the node that an operator has chosen as the leader, or zero. While it is active, it overrides balancing
	// and the preferred node. The choice ends when its replica leaves.
	Pinned katakv.NodeID `json:"pinned,omitempty"`
	// Configured is the epoch at which [Shard.Voters] and [Shard.Learners] last changed; zero if they never have. It
	// orders the shard's Raft configurations: a newer one never gives way to an older. A [Change] of the replicas must
	// name it.
	Configured katakv.Epoch `json:"configured,omitempty"`
	// Move is the move under way, if any.
	Move *Move `json:"move,omitempty"`
	// Parent is the shard from which this one was split, or zero. The meta shard, whose id is zero, is never split.
	Parent katakv.ShardID `json:"parent,omitempty"`
	// SplitReason is [SplitShard.Reason] of that split.
	SplitReason string `json:"splitReason,omitempty"`
	// Splitting is set until this shard has a leader of its own. Until then neither it nor its parent can be moved or
	// split.
	Splitting bool `json:"splitting,omitempty"`
	// Undecided is set while the last audit has found no majority of replicas with the same state.
	Undecided bool `json:"undecided,omitempty"`
}

// Replica is one member of a shard on one node.
type Replica struct {
	ID      katakv.ReplicaID `json:"id"`
	Node    katakv.NodeID    `json:"node"`
	Learner bool             `json:"learner,omitempty"` // receives the log, does not vote
	Leaving bool             `json:"leaving,omitempty"` // exists until the leader has removed it from the Raft group
	// Quarantined is set once an audit has found that the replica's state differs from that of the majority. It still
	// votes, since its log is right, but answers nothing until it is replaced.
	Quarantined bool `json:"quarantined,omitempty"`
}

// Move takes a replica from one node to another. Without a source the shard gets one more replica, without a target one
// less.
type Move struct {
	Source katakv.ReplicaID `json:"source,omitempty"`
	Target katakv.ReplicaID `json:"target,omitempty"`
	// SecondTarget passes through the same stages as Target, at the same epochs. See [BeginMove.SecondTarget].
	SecondTarget katakv.ReplicaID `json:"secondTarget,omitempty"`
	Reason       MoveReason       `json:"reason,omitempty"`
}

// Targets returns the replicas that the shard's move adds: none, one or two.
func (s *Shard) Targets() []Replica {
	if s.Move == nil {
		return nil
	}
	return s.filter(func(r Replica) bool { return s.Move.adds(r.ID) })
}

// adds reports whether the replica is a target of the move.
func (m *Move) adds(id katakv.ReplicaID) bool { return id == m.Target || id == m.SecondTarget }

// MoveStage is the progress of a move.
type MoveStage string

// The stages of a move. PromoteMove or CancelMove ends the stage copying, FinishMove the other two.
const (
	MoveNone      MoveStage = ""          // no move is under way
	MoveCopying   MoveStage = "copying"   // the target is a learner
	MovePromoted  MoveStage = "promoted"  // the target is a voter, the source is leaving
	MoveCancelled MoveStage = "cancelled" // the target is leaving
)

// MoveStage returns the stage of the shard's move. It follows from the state of the target's replica; the map has no
// other record of it. A move without a target begins at MovePromoted, because there is nothing to copy.
func (s *Shard) MoveStage() MoveStage {
	if s.Move == nil {
		return MoveNone
	}
	switch target, _ := s.Replica(s.Move.Target); {
	case target.Leaving:
		return MoveCancelled
	case target.Learner:
		return MoveCopying
	default:
		return MovePromoted
	}
}

// Voters returns the replicas that should vote: all except learners and those that are leaving.
func (s *Shard) Voters() []Replica { return s.filter(Replica.Votes) }

// Learners returns the replicas that should receive the log without a vote.
func (s *Shard) Learners() []Replica {
	return s.filter(func(r Replica) bool { return r.Learner && !r.Leaving })
}

// Votes reports whether the replica should vote.
func (r Replica) Votes() bool { return !r.Learner && !r.Leaving }

// filter returns a new slice of the shard's replicas for which keep is true, such as its voters.
func (s *Shard) filter(keep func(Replica) bool) []Replica {
	kept := make([]Replica, 0, len(s.Replicas))
	for _, r := range s.Replicas {
		if keep(r) {
			kept = append(kept, r)
		}
	}
	return kept
}

// ReplicaOn returns the shard's replica on the node, if there is one.
func (s *Shard) ReplicaOn(node katakv.NodeID) (Replica, bool) {
	for _, r := range s.Replicas {
		if r.Node == node {
			return r, true
		}
	}
	return Replica{}, false
}

// Replica returns the shard's replica with the id, if there is one.
func (s *Shard) Replica(id katakv.ReplicaID) (Replica, bool) {
	for _, r := range s.Replicas {
		if r.ID == id {
			return r, true
		}
	}
	return Replica{}, false
}
