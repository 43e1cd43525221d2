package raftlog

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv"
)

// unsyncedBatches tracks the batches that were written without a sync. The log's writer shares it with the callers of
// Sync.
//
// Invariant: the unsynced batches are the last ones of the active segment.
type unsyncedBatches struct {
	// allowed is set by DeferSyncs.
	allowed atomic.Bool
	// written counts the bytes of all such batches, and synced those that a sync has covered since.
	written, synced atomic.Int64
	syncs           atomic.Int64

	// turn admits one sync at a time: the kernel reports lost pages to only one of several concurrent syncs.
	turn sync.Mutex

	mu struct {
		sync.Mutex
		file   vfs.File // has the last written batch
		oldest uint64   // the oldest segment needed according to that batch
		err    error    // of a failed sync
	}
}

// DeferSyncs sets whether Append may return before entries of data shards are synced. The caller must then call Sync
// regularly. Once DeferSyncs(false) has returned, everything that Append has acknowledged or will acknowledge is
// durable. It may be called from any goroutine.
func (l *Log) DeferSyncs(on bool) error {
	if l.unsynced.allowed.Store(on); on {
		return nil
	}
	return l.Sync()
}

// UnsyncedBytes returns the size of the batches that a power failure could lose. It may be called from any goroutine.
func (l *Log) UnsyncedBytes() int64 {
	synced := l.unsynced.synced.Load()
	return l.unsynced.written.Load() - synced
}

// Sync returns when everything that was appended before the call is durable, and so at once unless syncs are deferred.
// It may be called from any goroutine, also after Close. Appends continue meanwhile, and concurrent calls share a sync.
// An error is final.
func (l *Log) Sync() error {
	b := &l.unsynced
	wanted := b.written.Load()
	if b.synced.Load() >= wanted {
		return nil
	}
	b.turn.Lock()
	defer b.turn.Unlock()
	if b.synced.Load() >= wanted {
		return nil
	}
	// A sync covers only what was written before it began. The writer calls Sync before it closes the file.
	b.mu.Lock()
	file, written, oldest, err := b.mu.file, b.written.Load(), b.mu.oldest, b.mu.err
	b.mu.Unlock()
	if err != nil {
		return err
	}
	if err := file.SyncData(); err != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.mu.err = fmt.Errorf("sync raft log %s: %w", l.dir, err)
		return b.mu.err
	}
	b.syncs.Add(1)
	l.durableOldest.Store(oldest)
	b.synced.Store(written)
	return nil
}

// writeDeferred writes the finished batch, which names oldest, to the page cache. It syncs only if the batch demands
// that.
func (l *Log) writeDeferred(oldest uint64) error {
	if err := l.writer.WriteUnsynced(l.buf, l.active().end); err != nil {
		return err
	}
	b := &l.unsynced
	b.mu.Lock()
	b.mu.file, b.mu.oldest = l.file, oldest
	b.written.Add(int64(len(l.buf)))
	failed := b.mu.err != nil
	b.mu.Unlock()
	// allowed is read again, because the sync of a concurrent DeferSyncs(false) may have missed this batch.
	if l.bufNeedsSync || failed || !b.allowed.Load() {
		return l.Sync()
	}
	return nil
}

// deferrable reports whether an update of r only adds entries of a data shard, or advances its commit index. All else
// is always synced, because files outside the log, such as the cluster map, may come to depend on it.
func (r *replicaState) deferrable(u *Update) bool {
	return u.Shard != katakv.MetaShard && u.Snapshot.Index == 0 &&
		(u.HardState == nil || u.HardState.GetTerm() == r.term && u.HardState.GetVote() == r.vote)
}
