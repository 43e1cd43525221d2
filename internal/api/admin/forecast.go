package admin

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/placement"
)

// forecastSplits returns the automatic splits that follow a change, which has made the map next of the map before.
func forecastSplits(
	change placement.Change, before, next *placement.Map, shards map[katakv.ShardID]placement.Usage,
) placement.SplitForecast {
	if change.BeginMove != nil { // this move comes first, and causes no split
		return placement.SplitForecast{Splits: []placement.SplitShard{}, Map: next, Usage: shards}
	}
	// Splits for size or load are no consequence of other changes, and wait for their moves.
	changesLimits := next.Settings.AutoSplit != before.Settings.AutoSplit ||
		next.Settings.SplitBytes != before.Settings.SplitBytes
	return placement.AfterSplits(next, shards, changesLimits)
}

// zoneRisks returns a warning if the loss of one zone would stop shards of the map that a plan leads to, either
// once the moves that wait for disk space have followed, or until then.
func zoneRisks(after *placement.Map, waiting []placement.BeginMove) []string {
	zones := placement.CriticalZones(placement.After(after, waiting))
	if len(zones) == 0 {
		zones = placement.CriticalZones(after)
	}
	if len(zones) == 0 {
		return nil
	}
	risk := "afterwards, the " + problems.DescribeZoneLoss(zones, len(after.Shards))
	if !placement.HasEnoughZones(after) {
		risk += ": add a node in another zone"
	}
	return []string{risk}
}
