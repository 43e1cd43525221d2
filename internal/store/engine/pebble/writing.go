package pebble

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine/memtable"
)

const (
	// maxSealed is how many full memtables may wait to be written to Pebble before commits have to wait.
	maxSealed = 2

	// maxCommitted seals a memtable when its commits, overwritten records included, reach this multiple of its size: a
	// restart replays all of them from the Raft log.
	maxCommitted = 4

	// maxHidden seals a memtable that has so many range deletions, because each read checks all of them.
	maxHidden = 64

	// maxCleared is how many records one range deletion may remove from a memtable, which takes less than ten
	// milliseconds; sealBeforeDeleting avoids larger ones. maxClearedManual is the limit with ManualCompaction.
	maxCleared, maxClearedManual = 8192, 16

	// minRunRecords is the length from which a batch that fills a memtable becomes a [memtable.Run]. The cells of fewer
	// records take at most 2 MiB. minRunRecordsManual is the length with ManualCompaction.
	minRunRecords, minRunRecordsManual = 8192, 4

	// longGapManual replaces [memtable.LongGap] with ManualCompaction.
	longGapManual = 3

	// backlogMemTables is a limit of Pebble's memtables. Above it, writes to Pebble and flushes run without pauses.
	backlogMemTables = 4

	// manualShare makes memtables small with ManualCompaction: a 64th of Pebble's memtable, which holds everything that
	// is written between two flushes.
	manualShare = 64
)

// tableWriter has the state of writing memtables to Pebble.
type tableWriter struct {
	tableBytes    int64
	manual        bool // Commit writes the tables itself, not a background goroutine
	maxCleared    int
	minRunRecords int
	log           *slog.Logger
	fatal         func(error)
	onFlush       func()
	relieved      func() // may be nil
	barrier       func() error

	// counting guards db, which is nil unless it is open. It also keeps an older count from replacing a newer one.
	counting sync.Mutex
	db       *pebble.DB

	throttle throttle
	fences   fences
	large    largeRecords
	// compactions is nil with ManualCompaction.
	compactions *scheduler
	// suspended is set while compactions must wait for disk space.
	suspended atomic.Bool
	// cancelManual ends the wait for the last compaction that Reclaim has asked for.
	cancelManual atomic.Pointer[context.CancelCauseFunc]

	// sealTokens has an element for each sealed memtable; sending blocks while maxSealed are not written yet.
	sealTokens chan struct{}
	writeMu    sync.Mutex // held while memtables are written to Pebble
	background sync.WaitGroup
}

// newTableWriter returns the state with which an engine writes its memtables to Pebble and throttles background work.
// With ManualCompaction, which is for reproducible tests, throttling is off because it depends on the clock, and the
// limits are small so that little data reaches them.
func newTableWriter(o *Options) *tableWriter {
	w := &tableWriter{
		tableBytes: tablesShare * orDefault(o.MemTableBytes, DefaultMemTableBytes), manual: o.ManualCompaction,
		maxCleared: maxCleared, log: o.logger(), fatal: fatalFunc(o.Fatal), sealTokens: make(chan struct{}, maxSealed),
		relieved: o.Relieved, minRunRecords: minRunRecords,
	}
	w.large.leastBytes, w.large.memory, w.large.throttle = int(w.tableBytes/tablesShare), o.Memory, &w.throttle
	if w.barrier = o.Barrier; w.barrier == nil {
		w.barrier = func() error { return nil }
	}
	if w.onFlush = o.OnFlush; w.onFlush == nil {
		w.onFlush = func() {}
	}
	if w.manual {
		w.tableBytes, w.maxCleared = o.MemTableBytes/manualShare, maxClearedManual
		w.minRunRecords = minRunRecordsManual
		w.throttle.skipPauses()
		w.throttle.unlimited.Store(true)
	}
	return w
}

// admitsCompaction reports whether a compaction may start while so many run.
func (w *tableWriter) admitsCompaction(running int) bool {
	mustWait := w.suspended.Load() || running > 0 && w.large.areRecent()
	return !mustWait && w.throttle.admitsCompaction(running)
}

// countLayers records the depth of level 0. It takes Pebble's lock.
func (w *tableWriter) countLayers() { w.measureLayers() }

// measureLayers is countLayers, and returns Pebble's metrics. They are empty while Pebble is not open.
func (w *tableWriter) measureLayers() *pebble.Metrics {
	w.counting.Lock()
	defer w.counting.Unlock()
	if w.db == nil {
		return new(pebble.Metrics)
	}
	m := w.db.Metrics()
	w.throttle.layers.Store(m.Levels[0].Sublevels)
	return m
}

// follow makes countLayers ask a database, or with nil none.
func (w *tableWriter) follow(db *pebble.DB) {
	w.counting.Lock()
	w.db = db
	w.counting.Unlock()
	w.countLayers()
}

// addToMemtables makes a batch visible. One with very many records is sealed at once, and may have to wait for that.
func (e *Engine) addToMemtables(b *memtable.Batch) error {
	if b.Len() >= e.writer.minRunRecords && int64(b.Bytes()) >= e.writer.tableBytes {
		run := memtable.NewRun(b)
		e.awaitSealToken()
		e.memtables.CommitRun(run)
		return e.startWriting()
	}
	err := e.sealBeforeDeleting(b)
	if err == nil {
		e.memtables.Commit(b)
	}
	return err
}

// awaitSealToken blocks while maxSealed memtables are unwritten, which is the engine's write stall.
func (e *Engine) awaitSealToken() {
	w := e.writer
	select {
	case w.sealTokens <- struct{}{}:
	default:
		e.counters.writeStalls.Add(1)
		w.log.Warn("write stall: waiting for the state engine's disk")
		w.sealTokens <- struct{}{}
	}
}

// sealIfFull runs after each commit. If the newest memtable is full, it seals the memtable: a new one takes the
// commits, and the sealed one is written to Pebble. If maxSealed others are still unwritten, it blocks, which is the
// engine's write stall.
//
// It also seals a memtable that is not full but has range deletions, if that needs no wait. Until Pebble has those
// deletions, every scan has to step over the deleted keys.
func (e *Engine) sealIfFull() error {
	w := e.writer
	fill := e.memtables.Newest()
	full := fill.Bytes >= w.tableBytes || fill.Committed >= maxCommitted*w.tableBytes || fill.Ranges >= maxHidden
	if !full && fill.Ranges == 0 {
		return nil
	}
	select {
	case w.sealTokens <- struct{}{}:
	default:
		if !full {
			return nil
		}
		e.awaitSealToken()
	}
	// The minimum size keeps this call from sealing a fresh memtable if a concurrent commit has sealed the full one.
	return e.seal(min(fill.Committed, w.tableBytes))
}

// sealBeforeDeleting seals the newest memtable before a batch whose range deletion covers many of its records. The
// commit would have to remove those records one by one, whereas a new, empty memtable only records the range. This is
// just an optimization, so it does nothing if sealing would have to wait for earlier memtables to be written.
func (e *Engine) sealBeforeDeleting(b *memtable.Batch) error {
	w := e.writer
	if !e.memtables.DeletesMoreThan(b, w.maxCleared) {
		return nil
	}
	select {
	case w.sealTokens <- struct{}{}:
		return e.seal(0)
	default:
		return nil
	}
}

// seal makes the newest memtable immutable, if at least minBytes were committed to it, and starts writing it to
// Pebble in the background. With ManualCompaction it writes inline.
//
// The caller has sent a token to the channel that limits the number of sealed memtables. The token is released once
// the memtable is written, or at once if nothing was sealed.
func (e *Engine) seal(minBytes int64) error {
	w := e.writer
	if !e.memtables.Seal(minBytes) { // a concurrent commit has sealed it
		<-w.sealTokens
		return nil
	}
	return e.startWriting()
}

// startWriting follows the sealing of a memtable.
func (e *Engine) startWriting() error {
	w := e.writer
	if w.manual {
		return e.writeSealed(maxSealed)
	}
	w.background.Go(func() {
		e.updateThrottle()
		if err := e.writeSealed(1); err != nil {
			w.fatal(err)
		}
	})
	return nil
}

// updateThrottle records whether flushes have a backlog, before and after a memtable is written. A busy engine then
// stops throttling them, so that commits do not stall. It also records the depth of level 0.
func (e *Engine) updateThrottle() {
	w := e.writer
	m := w.measureLayers()
	flushesLag := len(w.sealTokens) == maxSealed || m.MemTable.Count > backlogMemTables
	isOversized := e.memtables.Bytes() > w.mostBytes() // after a very large commit
	// Pebble also compacts a deep level 0 into itself, throttled like a flush, and no other compaction can have those
	// tables meanwhile.
	w.throttle.backlog.Store(flushesLag || isOversized || m.Levels[0].Sublevels >= urgentLayers)
}

// writeAll seals the newest memtable and writes all sealed ones, so that Pebble has every earlier commit. Sealing
// takes a token, which limits the number of sealed memtables. If the memtable is empty, the token is returned at
// once.
func (e *Engine) writeAll() error {
	e.writer.sealTokens <- struct{}{}
	if !e.memtables.Seal(0) {
		<-e.writer.sealTokens
	}
	return e.writeSealed(maxSealed)
}

// writeSealed writes up to limit sealed memtables to Pebble, oldest first, so that Pebble always holds a prefix of
// the commits. A limit of maxSealed covers all that are sealed now. Without a limit, it would never return while
// commits seal memtables faster than they are written.
func (e *Engine) writeSealed(limit int) error {
	e.writer.writeMu.Lock()
	defer e.writer.writeMu.Unlock()
	for range limit {
		isRun := false
		written, err := e.memtables.WriteOldest(func(m memtable.Sealed) error {
			isRun = m.IsRun()
			return e.write(m)
		})
		if !written || err != nil {
			return err
		}
		<-e.writer.sealTokens
		if isRun && e.writer.relieved != nil {
			e.writer.relieved()
		}
		if !e.writer.manual {
			e.updateThrottle()
		}
	}
	return nil
}
