package placement

import (
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
)

// withSettings returns the map with changed settings, or [ErrNoChange].
func (m *Map) withSettings(change func(*Settings)) (*Map, error) {
	next := *m
	change(&next.Settings)
	if next.Settings == m.Settings {
		return nil, ErrNoChange
	}
	return &next, next.Settings.validate()
}

// SetLeader chooses the node whose replica should lead a shard whenever it can.
type SetLeader struct {
	Shard katakv.ShardID `json:"shard"`
	Node  katakv.NodeID  `json:"node"`
}

// String says what the step does.
func (l *SetLeader) String() string { return fmt.Sprintf("let %v lead %v", l.Node, l.Shard) }

// apply returns the map with another node as a shard's intended leader. The node must have a voter that is not
// quarantined. The actual Raft leadership follows the map later.
func (l *SetLeader) apply(m *Map) (*Map, error) {
	old := m.Shard(l.Shard)
	if old == nil {
		return nil, errNoShard
	}
	if old.Leader == l.Node {
		return nil, ErrNoChange
	}
	if r, ok := old.ReplicaOn(l.Node); !ok || !r.MayLead() {
		return nil, errors.New("the node has no replica of the shard that may lead")
	}
	next := *m
	next.Shards = slices.Clone(m.Shards)
	next.Shard(l.Shard).Leader = l.Node
	return &next, nil
}

// SetReplicas sets how many voters each shard should have. [Plan] then adds or removes replicas.
type SetReplicas struct {
	Replicas int `json:"replicas"`
}

// String says what the step does.
func (r *SetReplicas) String() string {
	return fmt.Sprintf("set the replication factor to %d", r.Replicas)
}

// apply returns the map with a new replication factor. Raising it needs enough active nodes. An explicit factor also
// cancels [Growth.Replicas], the automatic increase of a cluster that was created with one node.
func (r *SetReplicas) apply(m *Map) (*Map, error) {
	next, err := m.withSettings(func(s *Settings) { s.Replicas = r.Replicas })
	if err == nil && r.Replicas > m.Settings.Replicas {
		err = next.checkEnoughNodes()
	}
	if errors.Is(err, ErrNoChange) && m.Growth.Replicas != 0 { // the same factor still cancels the increase
		next, err = new(*m), nil
	}
	if err == nil {
		next.Growth.Replicas = 0
	}
	return next, err
}
