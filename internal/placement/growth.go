package placement

import "github.com/katakv/katakv"

// Growth is how a cluster grows as nodes join. The controller applies it.
type Growth struct {
	// Shards means that the cluster gets shards on demand: see [Map.SplitsOnDemand].
	Shards bool `json:"shards,omitempty"`
	// Replicas is the replication factor to set once there are that many active nodes. Until then replicas are not
	// rebalanced. [SetReplicas] clears it.
	Replicas int `json:"replicas,omitempty"`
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

// SplitsOnDemand reports whether the cluster has [Growth.Shards], and every node holds all data or is about to. More
// shards then add no capacity, and make multi-slot commands cross-shard. So shards are split only for a load that the
// nodes have found to gain from it, or at a size that the user has set.
func (m *Map) SplitsOnDemand() bool {
	return m.Growth.Shards && m.ActiveNodes() <= max(m.Settings.Replicas, m.Growth.Replicas)
}

// sharesOf returns the factor for a shard's budgets, such as the size of its change log. Those budgets are sized for
// the twelve shards of a new cluster, so with shards on demand a shard gets one share for each twelfth of the slots.
func (m *Map) sharesOf(s *Shard) int {
	if !m.Growth.Shards || s.Slots == nil {
		return 1
	}
	return max(s.Slots.Len()*smallClusterShards/katakv.SlotCount, 1)
}

// RequestShares returns how many times [katakv.MaxRememberedBytes] a shard may store. inherited is the most that it may
// have got from the shard that was split, whose request ids may all have been in one slot.
func (m *Map) RequestShares(s *Shard) (own, inherited int) {
	if !m.Growth.Shards {
		return 1, 1
	}
	return m.sharesOf(s), smallClusterShards
}

// newSplit returns the change that splits s at a slot. It includes the reason only in a cluster with shards on demand.
func (m *Map) newSplit(s *Shard, at katakv.Slot, reason string) SplitShard {
	split := SplitShard{Shard: s.ID, Configured: s.Configured, At: at}
	if m.Growth.Shards {
		split.Reason = reason
	}
	return split
}

// planGrowth returns the next splits for a cluster that began with one shard and now has more nodes than replicas. Over
// several rounds they divide each shard into equal parts, none larger than one of the twelve shards of a new cluster.
// pending is true while any shard is still too large, even if it cannot be split right now.
func planGrowth(m *Map) (splits []SplitShard, pending bool) {
	const partSlots = (katakv.SlotCount + smallClusterShards - 1) / smallClusterShards
	for i := range m.Shards {
		s := &m.Shards[i]
		if !m.Growth.Shards || s.Slots == nil || s.Slots.Len() <= partSlots {
			continue
		}
		pending = true
		parts := (s.Slots.Len() + partSlots - 1) / partSlots
		// Split at a boundary between the final parts, not in the middle, so that an odd number of parts ends up equal
		// too.
		if at := s.Slots.First + katakv.Slot(s.Slots.Len()*(parts/2)/parts); m.checkSplit(s, at) == nil {
			splits = append(splits, m.newSplit(s, at, "there are more nodes than replicas"))
		}
	}
	return splits, pending
}
