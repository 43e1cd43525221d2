package pebble

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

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

	// longGapManual replaces [memtable.LongGap] with ManualCompaction.
	longGapManual = 3

	// leisureMemTables is a limit of Pebble's memtables. Above it, writes to Pebble and flushes run without pauses.
	leisureMemTables = 4

	// manualShare makes memtables small with ManualCompaction: a 64th of Pebble's memtable, which holds everything that
	// is written between two flushes.
	manualShare = 64
)

// tableWriter has the state of writing memtables to Pebble.
type tableWriter struct {
	tableBytes int64
	manual     bool // Commit writes the tables itself, not a background goroutine
	maxCleared int
	log        *slog.Logger
	fatal      func(error)
	onFlush    func()

	pace   pace
	budget budget
	bulk   bulk
	fences fences
	// suspended is set while compactions must wait for disk space.
	suspended atomic.Bool
	// cancelManual ends the wait for the last compaction that Reclaim has asked for.
	cancelManual atomic.Pointer[context.CancelCauseFunc]

	// slots has an element for each sealed memtable; sending blocks while maxSealed are not written yet.
	slots      chan struct{}
	writeMu    sync.Mutex // held while memtables are written to Pebble
	background sync.WaitGroup
}

func newTableWriter(o *Options) *tableWriter {
	w := &tableWriter{
		tableBytes: tablesShare * orDefault(o.MemTableBytes, DefaultMemTableBytes), manual: o.ManualCompaction,
		maxCleared: maxCleared, log: o.logger(), fatal: fatalFunc(o.Fatal), slots: make(chan struct{}, maxSealed),
	}
	w.bulk.usage, w.budget.pace = &w.pace.usage, &w.pace
	if w.onFlush = o.OnFlush; w.onFlush == nil {
		w.onFlush = func() {}
	}
	if w.manual {
		w.tableBytes, w.maxCleared = o.MemTableBytes/manualShare, maxClearedManual
		w.pace.hurry()
		w.budget.unlimited.Store(true)
	}
	return w
}

// admitsCompaction reports whether a compaction may start while so many run.
func (w *tableWriter) admitsCompaction(running int) bool {
	return !w.suspended.Load() && !w.bulk.postponesCompactions() && w.budget.admits(running)
}

// sealIfFull seals the newest memtable if it is full. It waits if maxSealed others are not written yet. It also seals a
// memtable with range deletions, if it need not wait for that: scans would step through the hidden keys again and
// again.
func (e *Engine) sealIfFull() error {
	w := e.writer
	fill := e.memtables.Newest()
	full := fill.Bytes >= w.tableBytes || fill.Committed >= maxCommitted*w.tableBytes || fill.Ranges >= maxHidden
	if !full && fill.Ranges == 0 {
		return nil
	}
	select {
	case w.slots <- struct{}{}:
	default:
		if !full {
			return nil
		}
		e.counters.writeStalls.Add(1)
		w.log.Warn("write stall: waiting for the state engine's disk")
		w.slots <- struct{}{}
	}
	return e.seal(min(fill.Committed, w.tableBytes))
}

// sealBeforeDeleting seals the newest memtable if the batch deletes ranges with many of its records, and if it need not
// wait for that. The new memtable then only hides the ranges, which is faster than removing the records.
func (e *Engine) sealBeforeDeleting(b *memtable.Batch) error {
	w := e.writer
	if !e.memtables.DeletesMoreThan(b, w.maxCleared) {
		return nil
	}
	select {
	case w.slots <- struct{}{}:
		return e.seal(0)
	default:
		return nil
	}
}

// seal seals the newest memtable if at least minBytes were committed to it, and starts writing it to Pebble. The caller
// has taken one of the slots.
func (e *Engine) seal(minBytes int64) error {
	w := e.writer
	if !e.memtables.Seal(minBytes) { // a concurrent commit has sealed it
		<-w.slots
		return nil
	}
	if w.manual {
		return e.writeSealed(maxSealed)
	}
	w.background.Go(func() {
		e.choosePace()
		if err := e.writeSealed(1); err != nil {
			w.fatal(err)
		}
	})
	return nil
}

// choosePace decides whether writing to Pebble keeps up with commits, so that it may pause for other goroutines, and
// whether compactions may wait.
func (e *Engine) choosePace() {
	w, m := e.writer, e.db.Metrics()
	usage, _ := e.fs.GetDiskUsage(e.staging) // after an error nothing counts as free
	s := sizes{
		layers: int(m.Levels[0].Sublevels), level0Bytes: m.Levels[0].TablesSize + int64(m.MemTable.Size),
		freeBytes: int64(usage.AvailBytes),
	}
	for level := 1; level < len(m.Levels); level++ {
		s.belowBytes += m.Levels[level].TablesSize
	}
	w.bulk.updateMayGrow(s)
	w.pace.behind.Store(len(w.slots) == maxSealed || m.MemTable.Count > leisureMemTables)
}

// writeAll writes to Pebble everything that was committed.
func (e *Engine) writeAll() error {
	e.writer.slots <- struct{}{}
	if !e.memtables.Seal(0) {
		<-e.writer.slots
	}
	return e.writeSealed(maxSealed)
}

// writeSealed writes up to limit sealed memtables to Pebble, the oldest first; maxSealed covers all that are sealed
// now. Without a limit, it would never return while commits seal them faster than they are written.
func (e *Engine) writeSealed(limit int) error {
	e.writer.writeMu.Lock()
	defer e.writer.writeMu.Unlock()
	for range limit {
		written, err := e.memtables.WriteOldest(e.write)
		if !written || err != nil {
			return err
		}
		<-e.writer.slots
		if !e.writer.manual {
			e.choosePace()
		}
	}
	return nil
}
