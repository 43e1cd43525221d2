package placement

import (
	"math"

	"github.com/katakv/katakv"
)

// coarseLimit is how much a node may lead, as a multiple of the mean, before shards count as too coarse.
const coarseLimit = 1.1

// PlanShares returns the splits that are needed because shards are too coarse for each active node to lead a fair share
// of the slots, for example after nodes have joined. They halve the largest shards, whatever these hold. This way
// shards stay similar in size, and leaders can be balanced by their number. Call it again once the splits have
// finished: it returns nothing in the end, since the largest shards get smaller. A cluster with [Growth.Shards] first
// gets the shards of a new cluster, which halving would overshoot.
func PlanShares(m *Map, limits SplitLimits) []SplitShard {
	if m.SplitsOnDemand() {
		return nil
	}
	if splits, pending := planGrowth(m); pending {
		return splits
	}
	limits.setDefaults(&m.Settings)
	largest, nodes := 0, m.ActiveNodes()
	for i := range m.Shards {
		if s := m.Shards[i].Slots; s != nil {
			largest = max(largest, s.Len())
		}
	}
	if largest < 2 || nodes == 0 {
		return nil
	}
	mean := float64(katakv.SlotCount) / float64(nodes)
	// shards is how many shards the busiest node must lead. Equal shards can differ by one slot, hence largest+1.
	shards := math.Ceil(mean / float64(largest+1))
	// Shards are fine enough if that node's slots exceed the mean by at most the factor coarseLimit.
	if shards*float64(largest) <= coarseLimit*mean {
		return nil
	}
	var splits []SplitShard
	for i := range m.Shards {
		s := &m.Shards[i]
		if s.Slots == nil || s.Slots.Len() <= largest/2+1 {
			continue
		}
		if at := s.Slots.First + katakv.Slot(s.Slots.Len()/2); m.checkSplit(s, at) == nil {
			splits = append(splits, SplitShard{Shard: s.ID, Configured: s.Configured, At: at})
		}
	}
	if len(m.Shards)-1+len(splits) > limits.Shards*nodes { // without the meta shard
		return nil
	}
	return splits
}
