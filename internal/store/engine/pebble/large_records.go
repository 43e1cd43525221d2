package pebble

import (
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/engine/memtable"
)

// largeRecordsLife is how long after the flush of a large record compactions are expected to meet it.
const largeRecordsLife = 10 * time.Second

// largeRecords notices records that take a large part of the node's memory. A compaction holds one from each of its
// tables, and five more copies for its output. So only one compaction runs while they are being written, and the next
// such write waits for it: see [Engine.Hurry].
type largeRecords struct {
	leastBytes int
	// until is the time up to which the last one counts.
	until atomic.Int64
}

func (l *largeRecords) areRecent() bool { return int64(clock.Monotonic()) < l.until.Load() }

// largeRecordsWriter is a [memtable.Writer] that notices the large records which it passes on.
type largeRecordsWriter struct {
	memtable.Writer
	large *largeRecords
}

// Set implements [memtable.Writer].
func (w largeRecordsWriter) Set(key, value []byte) {
	if len(key)+len(value) >= w.large.leastBytes {
		w.large.until.Store(int64(clock.Monotonic() + largeRecordsLife))
	}
	w.Writer.Set(key, value)
}
