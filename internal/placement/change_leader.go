package placement

import (
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
)

// SetLeader chooses the node whose replica should lead a shard whenever it can.
type SetLeader struct {
	Shard katakv.ShardID `json:"shard"`
	Node  katakv.NodeID  `json:"node"`
	// Pin makes this an operator's choice, which balancing does not undo: see [Shard.Pinned]. With Node zero, it
	// releases that choice.
	Pin bool `json:"pin,omitempty"`
}

// String says what the step does.
func (l *SetLeader) String() string {
	switch {
	case !l.Pin:
		return fmt.Sprintf("let %v lead %v", l.Node, l.Shard)
	case l.Node == 0:
		return fmt.Sprintf("unpin the leader of %v", l.Shard)
	default:
		return fmt.Sprintf("pin the leader of %v to %v", l.Shard, l.Node)
	}
}

// apply returns the map with another node as a shard's intended leader. The node must have a voter that is not
// quarantined. The actual Raft leadership follows the map later.
func (l *SetLeader) apply(m *Map) (*Map, error) {
	old := m.Shard(l.Shard)
	if old == nil {
		return nil, errNoShard
	}
	s := *old
	if l.Pin {
		s.Pinned = l.Node
	}
	releases := l.Pin && l.Node == 0
	if !releases {
		s.Leader = l.Node
	}
	if s.Leader == old.Leader && s.Pinned == old.Pinned {
		return nil, ErrNoChange
	}
	if !releases {
		if err := l.check(m, old); err != nil {
			return nil, err
		}
	}
	next := *m
	next.Shards = slices.Clone(m.Shards)
	*next.Shard(l.Shard) = s
	return &next, nil
}

// check returns why the node cannot become the leader of s, or nil.
func (l *SetLeader) check(m *Map, s *Shard) error {
	if r, ok := s.ReplicaOn(l.Node); !ok || !r.MayLead() {
		return errors.New("the node has no replica of the shard that may lead")
	}
	if !l.Pin {
		return nil
	}
	if err := m.RequireLevel("pinned leaders", feature.PinnedLeaders); err != nil {
		return err
	}
	return m.checkActive(l.Node)
}

// pinnedLeader returns [Shard.Pinned] if that node can lead the shard and is active, and otherwise zero.
func (m *Map) pinnedLeader(s *Shard) katakv.NodeID {
	r, ok := s.ReplicaOn(s.Pinned)
	if !ok || !r.MayLead() || m.Node(r.Node).State != NodeActive {
		return 0
	}
	return r.Node
}
