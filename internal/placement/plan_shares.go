package placement

import (
	"math"

	"github.com/katakv/katakv"
)

// minSplitGain is the factor by which splits must reduce the slots of the busiest node. Splits are permanent, and each
// shard costs CPU time and memory.
const minSplitGain = 1.1

// PlanShares returns the splits that pay because shards are too coarse for each active node to lead a fair share of the
// slots, for example after nodes have joined. They halve the largest shards, whatever these hold. This way shards stay
// similar in size, and leaders can be balanced by their number. Call it again once the splits have finished: it returns
// nothing in the end, since the largest shards get smaller. A cluster with [Growth.Shards] first gets the shards of a
// new cluster, which halving would overshoot.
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
	shards := m.equivalentShards(largest)
	// Until they are removed, draining and dead nodes may return or be replaced.
	for possible := nodes; possible <= len(m.Nodes); possible++ {
		if !halvingPays(shards, possible) {
			return nil
		}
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

// equivalentShards returns how many shards of the largest size the slots of m would fill, rounded.
func (m *Map) equivalentShards(largest int) int {
	whole, rest := 0, 0
	for i := range m.Shards {
		switch s := m.Shards[i].Slots; {
		case s == nil:
		case s.Len() >= largest-1: // equal shards can differ by one slot
			whole++
		default:
			rest += s.Len()
		}
	}
	return whole + (rest+largest/2)/largest
}

// halvingPays reports whether that many equal shards should be halved for that many nodes. It looks ahead, since one
// halving may gain nothing where two do. It never halves as many shards per node as a new cluster has, with which no
// node leads a quarter more than the mean.
func halvingPays(shards, nodes int) bool {
	// busiest returns the share of the slots that the busiest node must lead.
	busiest := func(shards int) float64 { return math.Ceil(float64(shards)/float64(nodes)) / float64(shards) }
	for finer := shards; finer < shardsPerNode*nodes; finer *= 2 {
		if busiest(shards) > minSplitGain*busiest(2*finer) {
			return true
		}
	}
	return false
}
