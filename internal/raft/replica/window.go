package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/raft/retained"
)

const entryOverheadBytes = retained.EntryOverheadBytes

// window is the part of a replica's log that is held in memory, and the index of the retained entries before it. It is
// Raft's Storage, and never reads a disk. A follower that needs an entry from before both gets a snapshot.
//
//	       oldest       base                                        last
//	---------|-----------|=============|============================|
//	dropped    retained    applied       not applied: always held
//
// Entries are added when they are handed to the log writer, before they are durable. Until they are, Raft reads them
// from its own unstable log, which takes precedence over the window.
//
// Invariant: entries[i].Index == base + 1 + i.
//
// Invariant: retained is empty, or ends at base.
type window struct {
	initialHard *raftpb.HardState
	initialConf *raftpb.ConfState

	base     uint64 // index of the entry before the first one held
	baseTerm uint64
	entries  []*raftpb.Entry
	bytes    int
	retained retained.Log
	// common is an index up to which no member needed the log, when the leader last looked; see [Retention].
	common uint64

	// takeSnapshot is called when Raft wants to send a snapshot.
	takeSnapshot func() (*raftpb.Snapshot, error)
}

var _ raft.Storage = (*window)(nil)

// InitialState implements raft.Storage.
func (w *window) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	return w.initialHard, w.initialConf, nil
}

// FirstIndex implements raft.Storage.
func (w *window) FirstIndex() (uint64, error) { return w.oldest() + 1, nil }

// oldest returns the index of the entry before the first one that is retained or in memory.
func (w *window) oldest() uint64 {
	if w.retained.Empty() {
		return w.base
	}
	return w.retained.Base()
}

// LastIndex implements raft.Storage.
func (w *window) LastIndex() (uint64, error) { return w.last(), nil }

func (w *window) last() uint64 { return w.base + uint64(len(w.entries)) }

// Term implements raft.Storage. The term of the entry just before the first one is kept too, since Raft needs it to
// match that one.
func (w *window) Term(i uint64) (uint64, error) {
	switch {
	case i == w.base:
		return w.baseTerm, nil
	case i < w.oldest():
		return 0, raft.ErrCompacted
	case i < w.base:
		return w.retained.Term(i), nil
	case i > w.last():
		return 0, raft.ErrUnavailable
	}
	return w.entries[i-w.base-1].GetTerm(), nil
}

// Entries implements raft.Storage. It returns a prefix of the entries in [lo, hi), limited to maxSize bytes but at
// least one. ErrCompacted makes Raft send a snapshot instead.
//
// For retained entries that are not loaded it returns none, which Raft's interface does not foresee. Raft reads applied
// entries only for an append to a follower, and then sends an empty one or none, as when it has nothing new.
func (w *window) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	var entries []*raftpb.Entry
	switch {
	case lo <= w.oldest():
		return nil, raft.ErrCompacted
	case hi > w.last()+1:
		return nil, raft.ErrUnavailable
	case lo <= w.base:
		entries = w.retained.Loaded(lo)
	default:
		entries = w.entries[lo-w.base-1:]
	}
	count, size := min(hi-lo, uint64(len(entries))), uint64(0)
	for n := range count {
		size += uint64(len(entries[n].GetData()) + entryFramingBytes)
		if size > maxSize && n > 0 {
			count = n
			break
		}
	}
	// The capacity is cut, so that an append by the caller cannot overwrite later entries.
	return entries[:count:count], nil
}

// entryFramingBytes is about the size of an encoded entry without its data, as Raft's own limits count it.
const entryFramingBytes = 12

// Snapshot implements raft.Storage.
func (w *window) Snapshot() (*raftpb.Snapshot, error) { return w.takeSnapshot() }

// append adds entries to the in-memory log as they are handed to the log writer. They replace everything that the
// window holds from their first index on, as when a new leader overwrites uncommitted entries.
func (w *window) append(entries []*raftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	first := entries[0].GetIndex()
	if first <= w.base || first > w.last()+1 {
		invariant.Check(false, "append at index %d to a window of (%d, %d]", first, w.base, w.last())
	}
	if first <= w.last() {
		w.truncate(first - 1)
	}
	w.entries = append(w.entries, entries...)
	for _, e := range entries {
		w.bytes += len(e.GetData()) + entryOverheadBytes
	}
}

// truncate drops the entries above index. Raft's messages may still contain slices that Entries returned. So their
// memory is never written again: later entries go to new memory.
func (w *window) truncate(index uint64) {
	keep := index - w.base
	for _, e := range w.entries[keep:] {
		w.bytes -= len(e.GetData()) + entryOverheadBytes
	}
	w.entries = w.entries[:keep:keep]
}

// surplus returns the index up to which entries should leave the memory, limit at most, and their size. There are none
// while the window holds at most budget bytes. It goes below the budget by 1/trimFraction, so that drop runs less
// often.
func (w *window) surplus(limit uint64, budget int) (last uint64, bytes int) {
	last = w.base
	if w.bytes <= budget {
		return last, 0
	}
	for last < min(limit, w.last()) && w.bytes-bytes > budget-budget/trimFraction {
		bytes += len(w.entries[last-w.base].GetData()) + entryOverheadBytes
		last++
	}
	return last, bytes
}

// appliedExceed reports whether the entries up to the applied index take more than limit bytes.
func (w *window) appliedExceed(applied uint64, limit int) bool {
	bytes := w.bytes
	for index := w.last(); index > max(applied, w.base) && bytes > limit; index-- {
		bytes -= len(w.entries[index-w.base-1].GetData()) + entryOverheadBytes
	}
	return bytes > limit
}

// drop removes the entries up to an index from memory. It copies what stays to new memory, because Raft's messages and
// jobs may still refer to the old slice.
func (w *window) drop(index uint64) {
	if index <= w.base {
		return
	}
	n := index - w.base
	for _, e := range w.entries[:n] {
		w.bytes -= len(e.GetData()) + entryOverheadBytes
	}
	w.base, w.baseTerm = index, w.entries[n-1].GetTerm()
	w.entries = slices.Clone(w.entries[n:])
}

// discard is drop for entries that are not retained. The retained ones before them are then of no use either.
func (w *window) discard(index uint64) {
	if index > w.base {
		w.retained.Clear()
		w.drop(index)
	}
}

// trim discards the surplus.
func (w *window) trim(limit uint64, budget int) {
	last, _ := w.surplus(limit, budget)
	w.discard(last)
}

// bytesAfter estimates the size of the entries after an index.
func (w *window) bytesAfter(index uint64) int64 {
	held := int64(len(w.entries))
	lacked := int64(w.last() - min(max(index, w.base), w.last()))
	return w.retained.BytesAfter(index) + (int64(w.bytes)-held*entryOverheadBytes)*lacked/max(held, 1)
}

// trimCommon is trim for the entries that all members have. While a member is far behind, they are few, and it drops
// nothing: it would copy the others again and again.
func (w *window) trimCommon(limit uint64, budget int) {
	limit = min(limit, w.common)
	if limit > w.base && limit-w.base >= uint64(len(w.entries)/trimFraction) {
		w.trim(limit, budget)
	}
}

// trimFraction says how far trim goes below the budget: by one part in trimFraction.
const trimFraction = 4

// reset empties the window and lets it begin after index. The engine holds everything up to there.
func (w *window) reset(index katakv.Index, term katakv.Term) {
	w.base, w.baseTerm = uint64(index), uint64(term)
	w.entries, w.bytes = nil, 0
	w.retained.Clear()
}
