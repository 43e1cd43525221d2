package placement

import (
	"errors"
	"fmt"

	"github.com/katakv/katakv"
)

// validateShards checks that shards are sorted by id, the meta shard first, and that no replica is in two of them.
func (m *Map) validateShards() error {
	if len(m.Shards) < 1 || len(m.Shards) > katakv.MaxShards+1 {
		return fmt.Errorf("%d shards, want 1 to %d", len(m.Shards), katakv.MaxShards+1)
	}
	if m.Shards[0].ID != katakv.MetaShard {
		return fmt.Errorf("the first shard is %v, not the meta shard", m.Shards[0].ID)
	}
	seen := make(map[katakv.ReplicaID]katakv.ShardID, len(m.Shards)*m.Settings.Replicas)
	for i := range m.Shards {
		s := &m.Shards[i]
		if i > 0 && s.ID <= m.Shards[i-1].ID {
			return fmt.Errorf("shard %v at position %d does not follow %v", s.ID, i, m.Shards[i-1].ID)
		}
		if s.ID >= m.NextShard {
			return fmt.Errorf("shard %v is not below the next id %v", s.ID, m.NextShard)
		}
		if err := m.validateShard(s); err != nil {
			return fmt.Errorf("shard %v: %w", s.ID, err)
		}
		for _, r := range s.Replicas {
			if other, ok := seen[r.ID]; ok {
				return fmt.Errorf("replica %v is in shard %v and in shard %v", r.ID, other, s.ID)
			}
			seen[r.ID] = s.ID
		}
	}
	return nil
}

// validateShard checks the replicas, move, split and leader of one shard.
func (m *Map) validateShard(s *Shard) error {
	if s.Configured > m.Epoch {
		return fmt.Errorf("its replicas changed at epoch %d, which is above the map's", s.Configured)
	}
	if err := m.validateReplicas(s); err != nil {
		return err
	}
	if err := s.validateMove(); err != nil {
		return err
	}
	if err := m.validateSplit(s); err != nil {
		return err
	}
	if voters := len(s.Voters()); voters < 1 || voters > katakv.MaxReplicas {
		return fmt.Errorf("%d voters, want 1 to %d", voters, katakv.MaxReplicas)
	}
	if leader, ok := s.ReplicaOn(s.Leader); !ok || !leader.Votes() {
		return fmt.Errorf("node %v should lead but has no voter", s.Leader)
	}
	return nil
}

// validateReplicas checks that the replicas of a shard are sorted by id, and on distinct known nodes.
func (m *Map) validateReplicas(s *Shard) error {
	if len(s.Replicas) > katakv.MaxReplicas+1 {
		return fmt.Errorf("%d replicas, want at most %d and one that moves", len(s.Replicas), katakv.MaxReplicas)
	}
	for i, r := range s.Replicas {
		switch {
		case r.ID == 0 || i > 0 && r.ID <= s.Replicas[i-1].ID:
			return fmt.Errorf("replica %v at position %d is out of order", r.ID, i)
		case r.ID >= m.NextReplica:
			return fmt.Errorf("replica %v is not below the next id %v", r.ID, m.NextReplica)
		case m.Node(r.Node) == nil:
			return fmt.Errorf("replica %v is on node %v, which is not in the map", r.ID, r.Node)
		}
		for _, other := range s.Replicas[:i] {
			if other.Node == r.Node {
				return fmt.Errorf("replicas %v and %v are both on node %v", other.ID, r.ID, r.Node)
			}
		}
	}
	return nil
}

// validateMove checks that only the replicas of the shard's move are learners or leaving, and that their flags match a
// stage of a move. Copying: the target is a learner. Promoted: the target, if any, votes, and the source is leaving.
// Cancelled: the target is a leaving learner. A second target must be at the same stage as the first.
func (s *Shard) validateMove() error {
	move := Move{}
	if s.Move != nil {
		if move = *s.Move; move.Source == move.Target {
			return fmt.Errorf("a move from replica %v to %v", move.Source, move.Target)
		}
	}
	for _, r := range s.Replicas {
		if !r.Votes() && r.ID != move.Source && !move.adds(r.ID) {
			return fmt.Errorf("replica %v is not a voter, and not part of a move", r.ID)
		}
	}
	source, hasSource := s.Replica(move.Source)
	target, hasTarget := s.Replica(move.Target)
	if hasSource != (move.Source != 0) || hasTarget != (move.Target != 0) {
		return errors.New("its move names a replica that it does not have")
	}
	promoted := hasTarget && target.Votes() || s.Move != nil && !hasTarget
	if hasSource && (source.Learner || source.Leaving != promoted) || target.Leaving && !target.Learner {
		return fmt.Errorf("no stage of a move has the states of replicas %+v and %+v", source, target)
	}
	if move.SecondTarget == 0 {
		return nil
	}
	second, hasSecond := s.Replica(move.SecondTarget)
	if !hasSecond || !hasTarget || hasSource || second.ID == target.ID ||
		second.Learner != target.Learner || second.Leaving != target.Leaving {
		return fmt.Errorf("move %+v does not add two replicas at the same stage", move)
	}
	return nil
}
