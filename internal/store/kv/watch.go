package kv

import (
	"bytes"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

const (
	// A generation of recentWrites ends when it has maxGenerationWrites (2 MiB), or when it is generationMillis old and
	// has minGenerationWrites. So a replica knows at least the writes of several [txn.WatchRenewal] intervals, up
	// to 260,000 writes a second, and the memory of a node grows with its write rate, not with its shards.
	maxGenerationWrites = 1 << 17
	minGenerationWrites = 1 << 10
	generationMillis    = 6 * int64(txn.WatchRenewal/1e6)
)

// recentWrites lists the records that the latest entries have written or deleted. An absent key has no revision, so
// this is how WATCH learns that it has existed in the meantime. A copy stays valid, because the lists are only appended
// to.
type recentWrites struct {
	// previous and current are two generations, ordered by index.
	previous, current []recentWrite
	// began is the shard's clock when the current generation began.
	began int64
	// forgotten is the index up to which writes may be missing.
	forgotten katakv.Index
}

type recentWrite struct {
	index katakv.Index
	hash  uint64 // of the record's engine key
}

// writeHash returns 64 bits, so that other keys practically never abort a transaction.
func writeHash(key []byte) uint64 { return xxh3.Hash(key) }

// add records that the entry at index has written or deleted a record, for WATCH. clock is the shard's. To bound
// memory, writes are kept in two generations: when the current one is full or old, the previous one is forgotten.
func (w *recentWrites) add(index katakv.Index, clock int64, key []byte) {
	n := len(w.current)
	due := n >= maxGenerationWrites || n >= minGenerationWrites && clock-w.began >= generationMillis
	if due && w.current[n-1].index != index { // one large entry must not displace all others
		if len(w.previous) > 0 {
			w.forgotten = w.previous[len(w.previous)-1].index
		}
		w.previous, w.current, w.began = w.current, make([]recentWrite, 0, min(n, maxGenerationWrites)), clock
	}
	if len(w.current) == cap(w.current) && n < maxGenerationWrites {
		w.current = slices.Grow(w.current, min(n+1, maxGenerationWrites-n)) // append would copy the list far more often
	}
	w.current = append(w.current, recentWrite{index: index, hash: writeHash(key)})
}

// mayHaveWritten reports whether an applied entry after index may have written or deleted the record under an engine
// key. WATCH needs that for absent keys, which have no revision. It also returns true if the writes since index are no
// longer all known, or if hashes collide: that aborts a transaction needlessly, but safely.
func (w *recentWrites) mayHaveWritten(key []byte, index katakv.Index) bool {
	hash := writeHash(key)
	for _, generation := range [...][]recentWrite{w.current, w.previous} {
		for _, write := range slices.Backward(generation) {
			if write.index <= index {
				return false
			}
			if write.hash == hash {
				return true
			}
		}
	}
	return index < w.forgotten
}

// AbsentSince implements [command.Tx]. It returns the log index from which WATCH observes an absent key: every later
// write of the key gets a higher index.
func (t *tx) AbsentSince(key []byte) katakv.Index {
	if txn.IsShardKey(key) {
		return t.shardWatchedSince()
	}
	// The record of an expired key is deleted first. Otherwise its later deletion would count as a change.
	expired := t.read.lookup(key).stored
	if t.mode == modeRead {
		// A read cannot delete the record, so it is referred to the leader's evaluator.
		t.clock.needsLater = t.clock.needsLater || expired
		return t.read.dating.recent.applied
	}
	d := &t.eval.pending
	if expired {
		writesKeys := d.writesKeys
		t.write.Delete(key)
		d.writesKeys = writesKeys // no listing had the key
	}
	if d.hasRecord(t.database, key) {
		return d.index
	}
	return d.index - 1 // the pending entry may never be proposed, and then another one gets its index
}

// WrittenAfter implements [command.Tx]. It reports whether an entry after index may have written or deleted a key, so
// that WATCH detects a key that was created and deleted again. An evaluator also checks the pending and proposed
// entries.
func (t *tx) WrittenAfter(key []byte, index katakv.Index) bool {
	if txn.IsShardKey(key) {
		return t.shardWrittenAfter(index)
	}
	record := layout.AppendRecordKey(nil, t.database, key)
	if t.mode == modeRead {
		return t.read.dating.recent.writes.mayHaveWritten(record, index)
	}
	_, pending := t.eval.pending.find(record)
	return pending || t.eval.overlay.writesAfter(record, index) ||
		t.shard.recent.writes.mayHaveWritten(record, index)
}

// An executor validates a listing by watching the [txn.ShardKey] of each listed shard, which stands for all its keys.
// Only the leader's evaluator can tell the writes of commands from those of expiry, so reads are referred to it.

// KeysWritten returns an index after which no proposed entry has a command that writes keys. Expiry does not count.
func (e *Evaluator) KeysWritten() katakv.Index { return e.keysWritten }

// shardWatchedSince is [tx.AbsentSince] for all keys of the shard.
func (t *tx) shardWatchedSince() katakv.Index {
	if t.mode == modeRead {
		t.clock.needsLater = true
		return 0
	}
	d := &t.eval.pending
	if d.writesKeys {
		return d.index
	}
	return d.index - 1
}

// shardWrittenAfter is [tx.WrittenAfter] for all keys of the shard. A prepared participant counts as a write, because
// it may be committed. In a participant, it locks all keys, including absent ones.
func (t *tx) shardWrittenAfter(index katakv.Index) bool {
	if t.mode == modeRead {
		t.clock.needsLater = true
		return true
	}
	e := t.eval
	if e.keysWritten > index || e.pending.writesKeys || len(t.locks.held()) > 0 {
		return true
	}
	if t.locks.acquiring != nil {
		t.locks.acquiring.AddFlush(*t.shard.meta.Slots, 0, true)
	}
	return false
}

// writesAfter reports whether a proposed entry after index writes or deletes a key, for WATCH. Range deletions do not
// count, because a flush does not change a key that is absent. The lookup includes them, so it only serves as a quick
// filter before the entries are searched.
func (o *overlay) writesAfter(key []byte, index katakv.Index) (found bool) {
	if newest, ok := o.find(key); !ok || newest.index <= index {
		return false
	}
	for i := range o.layers {
		if l := &o.layers[i]; l.index > index {
			l.each(func(_ layout.Effect, written, _ []byte) { found = found || bytes.Equal(written, key) })
		}
	}
	return found
}
