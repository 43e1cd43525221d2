package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
)

// entryOverheadBytes is the memory that an entry needs besides its data: the struct, its pointers, its numbers.
const entryOverheadBytes = 160

// window is the part of a replica's log that is held in memory. It is Raft's Storage, which therefore never reads a
// disk. A follower that needs an entry from before the window gets a snapshot.
//
//	        base                                        last
//	---------|=============|============================|
//	dropped    applied       not applied: always held
//
// Entries are added when they are handed to the log writer, before they are durable. Until they are, Raft reads them
// from its own unstable log, which takes precedence over the window.
//
// Invariant: entries[i].Index == base + 1 + i.
type window struct {
	initialHard *raftpb.HardState
	initialConf *raftpb.ConfState

	base     uint64 // index of the entry before the first one held
	baseTerm uint64
	entries  []*raftpb.Entry
	bytes    int
	// common is an index up to which all members had the log, when the leader last looked.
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
func (w *window) FirstIndex() (uint64, error) { return w.base + 1, nil }

// LastIndex implements raft.Storage.
func (w *window) LastIndex() (uint64, error) { return w.last(), nil }

func (w *window) last() uint64 { return w.base + uint64(len(w.entries)) }

// Term implements raft.Storage from the entries in memory. The term of the entry just before them is kept too, since
// Raft needs it to match the first one.
func (w *window) Term(i uint64) (uint64, error) {
	switch {
	case i == w.base:
		return w.baseTerm, nil
	case i < w.base:
		return 0, raft.ErrCompacted
	case i > w.last():
		return 0, raft.ErrUnavailable
	}
	return w.entries[i-w.base-1].GetTerm(), nil
}

// Entries implements raft.Storage. It returns the entries in [lo, hi) from memory, limited to maxSize bytes but at
// least one. ErrCompacted makes Raft send a snapshot instead.
func (w *window) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	if lo <= w.base {
		return nil, raft.ErrCompacted
	}
	if hi > w.last()+1 {
		return nil, raft.ErrUnavailable
	}
	from, to := lo-w.base-1, hi-w.base-1
	size := uint64(0)
	for n := from; n < to; n++ {
		size += uint64(len(w.entries[n].GetData()) + entryFramingBytes)
		if size > maxSize && n > from {
			to = n
			break
		}
	}
	// The capacity is cut, so that an append by the caller cannot overwrite later entries.
	return w.entries[from:to:to], nil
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

// trim drops the oldest entries of the in-memory log, up to index limit at most, once it holds more than budget bytes.
// It goes below the budget by 1/trimFraction, so that it runs less often: it copies what stays to new memory, because
// Raft's messages may still refer to the old slice.
func (w *window) trim(limit uint64, budget int) {
	if w.bytes <= budget {
		return
	}
	n := 0
	for n < len(w.entries) && w.bytes > budget-budget/trimFraction && w.entries[n].GetIndex() <= limit {
		w.bytes -= len(w.entries[n].GetData()) + entryOverheadBytes
		n++
	}
	if n == 0 {
		return
	}
	w.base, w.baseTerm = w.entries[n-1].GetIndex(), w.entries[n-1].GetTerm()
	w.entries = slices.Clone(w.entries[n:])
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
}
