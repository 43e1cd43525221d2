package placement

import (
	"cmp"
	"math"
	"slices"

	"github.com/katakv/katakv"
)

// SplitLimits say when a shard should be split. Zero values mean the defaults.
type SplitLimits struct {
	// Bytes is the size on disk above which a shard is split, unless [Settings.SplitBytes] is set.
	Bytes int64
	// Operations is the rate per second up to which a shard is never split for its load, however idle the others are.
	Operations float64
	// Shards is the highest number of shards for each active node. Beyond that no shard is split.
	Shards int
}

const (
	// DefaultSplitBytes can be copied in about a minute at the default rate. It bounds how long a move takes, and how
	// far the disks of nodes can differ.
	DefaultSplitBytes = 4 << 30

	// DefaultSplitOperations keeps a good part of one CPU busy. With less, one shard does not overload a node.
	DefaultSplitOperations = 10_000

	// DefaultSplitShards is where more shards cost more than better balance gains: each has its own log, leader and
	// heartbeats.
	DefaultSplitShards = 128

	// unbalancedShare is how much of a node's average load one shard may have before it is split. Leaders can be
	// balanced as long as shards are small compared with that load.
	unbalancedShare = 0.5

	// minSplitFraction is the least share of a shard's size or load that each half must get for a split to help.
	minSplitFraction = 0.25
)

func (l *SplitLimits) setDefaults(s *Settings) {
	l.Bytes = cmp.Or(s.SplitBytes, l.Bytes, DefaultSplitBytes)
	l.Operations = cmp.Or(l.Operations, DefaultSplitOperations)
	l.Shards = cmp.Or(l.Shards, DefaultSplitShards)
}

// Halfway returns the slot at which to split a shard so that its size or load is divided most evenly: the first slot of
// the upper part. weights has the size or load of each slot, starting at first. It returns zero if every split would
// leave nearly all weight in one part, as with one hot key.
func Halfway(first katakv.Slot, weights []int64) katakv.Slot {
	total := int64(0)
	for _, w := range weights {
		total += w
	}
	at, best, below := katakv.Slot(0), int64(0), int64(0)
	for i := 1; i < len(weights); i++ {
		below += weights[i-1]
		if smaller := min(below, total-below); smaller > best {
			at, best = first+katakv.Slot(i), smaller
		}
	}
	if float64(best) < minSplitFraction*float64(total) {
		return 0
	}
	return at
}

// PlanSplits returns the splits of shards that are too large or too busy, the most urgent first. It leaves out shards
// that are moving, that have no entry in usage, or that no split would relieve. Call it again once usage covers the new
// shards. It returns nothing in the end, because each part is smaller than its parent by a quarter at least.
func PlanSplits(m *Map, usage map[katakv.ShardID]Usage, limits SplitLimits) []SplitShard {
	// While every node holds all data, smaller shards would balance nothing, and a split is permanent.
	ignoresSize := m.SplitsOnDemand() && m.Settings.SplitBytes == 0 && limits.Bytes == 0
	limits.setDefaults(&m.Settings)
	if ignoresSize {
		limits.Bytes = math.MaxInt64
	}
	total := 0.0
	for _, s := range m.Shards { // in the map's order: floating-point sums depend on the order, and Go's maps have none
		total += usage[s.ID].operations()
	}
	busy := max(limits.Operations, unbalancedShare*total/float64(max(1, m.ActiveNodes())))
	type urgent struct {
		SplitShard
		excess float64
	}
	var found []urgent
	for i := range m.Shards {
		s := &m.Shards[i]
		u, ok := usage[s.ID]
		large, hot := float64(u.Bytes)/float64(limits.Bytes), u.operations()/busy
		for _, reason := range []struct {
			excess float64
			at     katakv.Slot
			text   string
		}{{large, u.HalfBytes, "the size exceeded split-bytes"}, {hot, u.HalfLoad, "the load gains from more shards"}} {
			if ok && reason.excess > 1 && m.checkSplit(s, reason.at) == nil {
				found = append(found, urgent{m.newSplit(s, reason.at, reason.text), reason.excess})
				break
			}
		}
	}
	slices.SortStableFunc(found, func(a, b urgent) int { return cmp.Compare(b.excess, a.excess) })
	capacity := max(0, limits.Shards*m.ActiveNodes()-len(m.Shards)+1) // plus one: the meta shard does not count
	splits := make([]SplitShard, min(len(found), capacity))
	for i := range splits {
		splits[i] = found[i].SplitShard
	}
	return splits
}
