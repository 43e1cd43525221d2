package node

import (
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/store/kv/inventory"
)

const (
	// flushInterval is the usual time between two flushes of the state engine: otherwise an idle shard would keep old
	// log segments for ever. rareFlushInterval applies while a flush would free no disk space. With so little data,
	// each flush soon causes a compaction of all of it, and the two write more than the log does.
	flushInterval, rareFlushInterval = time.Minute, 5 * time.Minute
	// logPressureBytes is the size of a log above which the engine is flushed at once. It limits what a restart
	// must replay and what the log takes on disk.
	logPressureBytes = 512 << 20
	// memoryPerLiveRecord is the node's memory for each entry that a log may have before the engine is flushed at
	// once. The log holds some 16 bytes for each, and small writes to few keys never fill a memtable.
	memoryPerLiveRecord = 512
	// logPressureInterval is how often the size of the logs is checked.
	logPressureInterval = 2 * time.Second
)

// flusher flushes the state engine regularly, and lets the logs delete entries that the engine then has on disk.
type flusher struct {
	backend *backend
	disk    *diskWatch
	gate    *doze.Gate
	wake    chan struct{} // has a token when a flush has ended
	// maxLiveRecords is the number of entries in a log above which the engine is flushed at once.
	maxLiveRecords int64
}

// run flushes the state engine when a Raft log is too large and periodically, until stop is
// closed. The engine has no write-ahead log, so log entries can be deleted only once their effects are flushed. After
// each flush run therefore truncates the logs.
func (f *flusher) run(stop <-chan struct{}) error {
	pressure := f.gate.NewTicker(logPressureInterval)
	defer pressure.Stop()
	last := clock.Monotonic()
	checked := last
	for {
		var err error
		select {
		case <-stop:
			return nil
		case <-f.wake:
			err = f.release()
		case <-pressure.Next():
			f.backend.caches.adjust()
			// Every flush ends with a token in wake, also those that the engine starts by itself.
			if now := clock.Monotonic(); f.logTooLarge() {
				last, checked, err = now, now, f.backend.engine.Flush()
			} else if now-checked >= flushInterval {
				if checked = now; now-last >= rareFlushInterval || f.mayFreeSpace() {
					last, err = now, f.backend.engine.FlushThrottled()
				}
				f.backend.engine.ShrinkCaches()
			}
		}
		if err != nil {
			return fmt.Errorf("flush the state engine: %w", err)
		}
	}
}

// StateBytes returns the recent size of the state engine's files.
func (n *Node) StateBytes() int64 { return n.disk.dataBytes.Load() }

// Routed returns how many batches of clients the node has routed: all writes, but no reads under a lease.
func (n *Node) Routed() uint64 { return n.reactor.Routed() }

// EmptyCaches flushes the state engine and drops its caches, so that an idle node can return the memory to the
// operating system. The work runs in the node's goroutine group, which keeps the engine open. The caller stops waiting
// if the node stops, because a call into a failed engine never returns.
func (n *Node) EmptyCaches() {
	m, done := n.backend.Load(), make(chan struct{})
	started := m != nil && n.takesPart.Load() && n.group.Start(func() {
		defer close(done)
		if err := m.engine.EmptyCaches(); err != nil {
			n.Fail(fmt.Errorf("flush the state engine: %w", err))
		}
	})
	if started {
		select {
		case <-done:
		case <-n.ctx.Done():
		}
	}
}

// logTooLarge reports whether a log has grown beyond logPressureBytes or maxLiveRecords.
func (f *flusher) logTooLarge() bool {
	large := func(w *logWriter) bool {
		stats := w.stats.Load()
		return stats.DiskBytes > logPressureBytes || stats.LiveRecords > f.maxLiveRecords
	}
	return slices.ContainsFunc(f.backend.writers, large)
}

// mayFreeSpace reports whether a flush may let a log delete a segment, or the reclaimer collect garbage.
func (f *flusher) mayFreeSpace() bool {
	bytes := f.backend.engine.Metrics().DiskBytes
	for _, w := range f.backend.writers {
		stats := w.stats.Load()
		if bytes += stats.LiveBytes; stats.Segments > 1 {
			return true
		}
	}
	return bytes >= f.disk.minGarbage()
}

// release lets each log delete the entries whose effects the engine has flushed.
func (f *flusher) release() error {
	// Invariant: for every replica, the log reaches back to the applied index that a crash would leave in the engine.
	// So the indexes come from the flushed state, not the current one: entries that are applied only to a memtable have
	// no other durable copy on this node. An applied index is committed in the same engine batch as its effects, so it
	// is never durable without them.
	//
	// Lagging followers do not hold the log back. They catch up from retained entries, or from a snapshot.
	metas, err := inventory.ListDurableMetas(f.backend.engine)
	if err != nil {
		return err
	}
	byLog := make([][]release, len(f.backend.writers))
	for i := range metas {
		core := reactor.CoreOf(metas[i].Shard, len(byLog))
		byLog[core] = append(byLog[core], release{
			shard: metas[i].Shard, replica: metas[i].Replica, upTo: metas[i].Applied,
		})
	}
	for i, releases := range byLog {
		f.backend.writers[i].release(releases)
	}
	return nil
}
