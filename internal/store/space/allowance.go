package space

import "cmp"

const (
	// spendSeconds is the time in which all shards together may log as many bytes as the reserve has. An entry is
	// stored up to four times (log, tables, change history, dirty keys), and leaders learn of the remaining reserve
	// within a second. The rate falls with the reserve, so the reserve does not run out.
	spendSeconds = 8
	// minBytesPerSecond lets FLUSHALL and a few DELs through when nothing is left.
	minBytesPerSecond = 1 << 10
	// minCommandBytes is enough to delete any one key.
	minCommandBytes = 256 << 10
	// assumedReserveBytes stands in for the reserve of a node that reports none.
	assumedReserveBytes = 16 << 20
)

// Allowance is what one shard may write while its replicas are short of space.
type Allowance struct {
	// BytesPerSecond limits the log entries of the shard, and CommandBytes the effects of one command.
	BytesPerSecond, CommandBytes int64
	// OnlyDeletions rejects commands such as EXPIRE, which free space later but need a little now.
	OnlyDeletions bool
	// EvictPercent is [Reserve.EvictPercent].
	EvictPercent int
}

// Allow returns how much a shard may write while the disks of its replicas are nearly full, so that deletions can
// proceed without exhausting any disk. The smallest of the replicas' reserves is divided among the shardsPerNode
// replicas that a node has. reserves must not be empty.
func Allow(reserves []Reserve, shardsPerNode int) (a Allowance) {
	var least int64
	for i, r := range reserves {
		if bytes := cmp.Or(r.Bytes, assumedReserveBytes); i == 0 || bytes < least {
			least = bytes
		}
		// A replica that is still compacting may be about to have space, so eviction waits for all of them.
		if i == 0 || r.EvictPercent < a.EvictPercent {
			a.EvictPercent = r.EvictPercent
		}
		a.OnlyDeletions = a.OnlyDeletions || r.Low
	}
	share := least / int64(shardsPerNode)
	a.BytesPerSecond, a.CommandBytes = max(share/spendSeconds, minBytesPerSecond), max(share/2, minCommandBytes)
	return a
}
