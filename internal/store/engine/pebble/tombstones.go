package pebble

// Scans step over deleted records until a compaction drops them. Pebble compacts tables that are dense with tombstones
// by itself, but sees those only after a flush, for which a node with few writes would wait for minutes.

const (
	// DefaultFlushDeletions is how many tombstones are worth a flush once the deletions have ended. A scan needs some
	// milliseconds for them.
	DefaultFlushDeletions = 1 << 14
	// quietRounds is after how many rounds with at most quietDeletions each the deletions count as ended.
	quietRounds, quietDeletions = 6, 16
	// longSkip is how many records one scan must step over to count as slowed. The memtables hide shorter runs cheaply.
	longSkip = 1024
	// wastedSteps is how many records such scans step over in about the time of a small flush.
	wastedSteps = 1 << 18
	// restRounds is the least number of rounds between two flushes, each of which may cause compactions.
	restRounds = 20
)

// tombstoneCounts are the engine's totals of deleted records, and of the steps that slowed scans have wasted.
type tombstoneCounts struct{ deletions, wasted int64 }

// tombstoneWatch decides when to flush, in rounds of about half a second. The zero value is ready to use.
type tombstoneWatch struct {
	flushed, previous tombstoneCounts
	quiet, rest       int
}

// flushDue takes the counts of the next round. It returns true if enough deletions have ended, or if they go on and
// slow down scans. The caller must then flush.
func (w *tombstoneWatch) flushDue(now tombstoneCounts, enough int64) bool {
	w.quiet++
	if now.deletions-w.previous.deletions > quietDeletions {
		w.quiet = 0
	}
	w.previous, w.rest = now, max(w.rest-1, 0)
	deletions := now.deletions - w.flushed.deletions
	ended := deletions >= enough && w.quiet >= quietRounds
	slowsScans := deletions >= longSkip && now.wasted-w.flushed.wasted >= wastedSteps
	if w.rest > 0 || !ended && !slowsScans {
		return false
	}
	w.flushed, w.rest = now, restRounds
	return true
}
