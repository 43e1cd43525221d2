package placement

import (
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
)

// SplitForecast is a cluster after the automatic splits that are due.
type SplitForecast struct {
	// Splits are in the order in which they happen. A later one may divide a shard that an earlier one has made.
	Splits []SplitShard
	// Map is a forecast like that of [After], on which the replica moves can be planned.
	Map *Map
	// Usage has the size and load of each split shard divided among its parts, in proportion to their slots.
	Usage map[katakv.ShardID]Usage
}

// AfterSplits forecasts the splits of [PlanShares], which the controller makes before it moves replicas. If byUsage is
// set, one round of [PlanSplits] follows; later rounds depend on new measurements. Without splits, the forecast has m
// and usage themselves.
func AfterSplits(m *Map, usage map[katakv.ShardID]Usage, byUsage bool) SplitForecast {
	unchanged := SplitForecast{Splits: []SplitShard{}, Map: m, Usage: usage}
	if !m.Settings.AutoSplit {
		return unchanged
	}
	// Splits wait for the moves and splits under way.
	settled := *m
	settled.Shards = slices.Clone(m.Shards)
	for i := range settled.Shards {
		settled.endMove(&settled.Shards[i])
		settled.Shards[i].Splitting = false
	}
	f := SplitForecast{Map: &settled}
	for more := true; more; {
		more = f.split(PlanShares(f.Map, SplitLimits{}))
	}
	if byUsage {
		f.split(PlanSplits(f.Map, divideUsage(m, f.Map, usage), SplitLimits{}))
	}
	if len(f.Splits) == 0 {
		return unchanged
	}
	f.Usage = divideUsage(m, f.Map, usage)
	return f
}

// split adds splits to the forecast, as far as the limit of shards allows, and reports whether there were any.
func (f *SplitForecast) split(splits []SplitShard) bool {
	splits = splits[:min(len(splits), katakv.MaxShards+1-len(f.Map.Shards))]
	for _, split := range splits {
		next, err := split.apply(f.Map)
		invariant.NoError(err, "forecast a planned split")
		child := &next.Shards[len(next.Shards)-1]
		child.Splitting, child.Configured = false, 0
		f.Map, f.Splits = next, append(f.Splits, split)
	}
	return len(splits) > 0
}

// part is the share of a measured shard, its origin, that a shard has.
type part struct {
	origin katakv.ShardID
	share  float64
}

// partsOf returns the part that each shard of after is of those of before, from which they descend. measured has an
// entry for each shard that is.
func partsOf[T any](before, after *Map, measured map[katakv.ShardID]T) map[katakv.ShardID]part {
	parts := map[katakv.ShardID]part{katakv.MetaShard: {katakv.MetaShard, 1}}
	slots := make(map[katakv.ShardID]int, len(before.Shards)) // by origin
	for _, id := range after.DataShards() {
		_, isMeasured := measured[id]
		s, earlier, origin := after.Shard(id), before.Shard(id), id
		countsTowardParent := earlier == nil || earlier.Splitting && !isMeasured
		if countsTowardParent {
			origin = parts[s.Parent].origin // a parent has a lower id
		}
		parts[id] = part{origin: origin}
		slots[origin] += s.Slots.Len()
	}
	for _, id := range after.DataShards() {
		origin := parts[id].origin
		parts[id] = part{origin, float64(after.Shard(id).Slots.Len()) / float64(slots[origin])}
	}
	return parts
}

// divideUsage returns the usage of the shards of after, given that of the shards of before, from which they descend.
func divideUsage(before, after *Map, usage map[katakv.ShardID]Usage) map[katakv.ShardID]Usage {
	divided := maps.Clone(usage)
	for id, part := range partsOf(before, after, usage) {
		whole, measured := usage[part.origin]
		share := part.share
		if measured && share < 1 {
			divided[id] = Usage{
				Bytes:          int64(share * float64(whole.Bytes)),
				ReadsPerSecond: share * whole.ReadsPerSecond, WritesPerSecond: share * whole.WritesPerSecond,
			}
		}
	}
	return divided
}
