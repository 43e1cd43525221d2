package placement

import "github.com/katakv/katakv"

// Growth records the defaults that a cluster could not use because it was created with one node. The controller
// applies them as nodes join. It is written from feature level 12 on.
type Growth struct {
	// Shards means that the cluster began with one shard per write thread. More shards give one node no parallelism,
	// and make more commands cross-shard.
	Shards bool `json:"shards,omitempty"`
	// Replicas is the replication factor to set once there are that many active nodes. Until then replicas are not
	// rebalanced. [SetReplicas] clears it.
	Replicas int `json:"replicas,omitempty"`
}

// WithShardPerThread returns the first map of a cluster with [Growth.Shards], as its node stores it. Only the node
// knows how many write threads it has. Any other map is returned unchanged.
func (m *Map) WithShardPerThread(threads int) *Map {
	if !m.Growth.Shards {
		return m
	}
	next := *m
	next.Shards, next.NextShard = nil, katakv.ShardID(threads+1)
	next.buildShards(threads)
	return &next
}

// PlanReplicas returns the change that applies [Growth.Replicas], or nil if it is not due.
func PlanReplicas(m *Map) *SetReplicas {
	if n := m.Growth.Replicas; n > 0 && m.ActiveNodes() >= n {
		return &SetReplicas{Replicas: n}
	}
	return nil
}

// withReplicasDue returns the map as it will be once the change of [PlanReplicas], if any, is applied.
func (m *Map) withReplicasDue() *Map {
	due := PlanReplicas(m)
	if due == nil {
		return m
	}
	next := *m
	next.Settings.Replicas, next.Growth.Replicas = due.Replicas, 0
	return &next
}

// keepsFewShards reports whether shards are split only for their size.
func (m *Map) keepsFewShards() bool { return m.Growth.Shards && m.ActiveNodes() == 1 }

// planGrowth returns the next round of splits that divide each shard into equal parts, none larger than a shard of a
// new three-node cluster. pending is also true if such a split has to wait for the previous round.
func planGrowth(m *Map) (splits []SplitShard, pending bool) {
	const partSlots = (katakv.SlotCount + smallClusterShards - 1) / smallClusterShards
	for i := range m.Shards {
		s := &m.Shards[i]
		if !m.Growth.Shards || s.Slots == nil || s.Slots.Len() <= partSlots {
			continue
		}
		pending = true
		parts := (s.Slots.Len() + partSlots - 1) / partSlots
		if at := s.Slots.First + katakv.Slot(s.Slots.Len()*(parts/2)/parts); m.checkSplit(s, at) == nil {
			splits = append(splits, SplitShard{Shard: s.ID, Configured: s.Configured, At: at})
		}
	}
	return splits, pending
}
