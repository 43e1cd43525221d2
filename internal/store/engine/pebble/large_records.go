package pebble

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/engine/memtable"
)

const (
	// largeRecordsLife is how long after the flush of a large record compactions are expected to meet it.
	largeRecordsLife = 10 * time.Second
	// compactionCopies is how often a compaction holds a record: one from each of its tables, and five for its output.
	compactionCopies = 8
	// compactionPatience ends the wait for memory if its queue stands still: the holders may wait for the compaction.
	compactionPatience = 3 * time.Second
)

// largeRecords notices records that take a large part of the node's memory. While they are being written, only one
// compaction runs, and it reserves its memory first.
type largeRecords struct {
	leastBytes int
	memory     *account.Budget // may be nil
	throttle   *throttle
	// until is the time up to which the last one counts, and bytes the size of the largest since they began to count.
	until, bytes atomic.Int64
}

func (l *largeRecords) areRecent() bool { return int64(clock.Monotonic()) < l.until.Load() }

func (l *largeRecords) notice(bytes int64) {
	if l.areRecent() {
		bytes = max(bytes, l.bytes.Load())
	}
	l.bytes.Store(bytes)
	l.until.Store(int64(clock.Monotonic() + largeRecordsLife))
}

// needMemory reports whether a compaction must call [largeRecords.reserve].
func (l *largeRecords) needMemory() bool { return l.memory != nil && l.areRecent() }

// reserve waits for the memory of one compaction. That runs at full speed, because requests may wait for the memory.
func (l *largeRecords) reserve(ctx context.Context) (release func()) {
	if !l.needMemory() {
		return func() {}
	}
	memory := l.memory.Reserve()
	_ = memory.Resize(ctx, compactionCopies*int(l.bytes.Load()), compactionPatience) // it must run in any case
	throttleAgain := l.throttle.skipPauses()
	return func() {
		throttleAgain()
		memory.Release()
	}
}

// largeRecordsWriter is a [memtable.Writer] that notices the large records which it passes on.
type largeRecordsWriter struct {
	memtable.Writer
	large *largeRecords
}

// Set implements [memtable.Writer].
func (w largeRecordsWriter) Set(key, value []byte) {
	if bytes := len(key) + len(value); bytes >= w.large.leastBytes {
		w.large.notice(int64(bytes))
	}
	w.Writer.Set(key, value)
}
