package kv

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/keycounts"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// The parts of a replica's indexes of key counts are committed in the batches that change the keys. Each such batch
// also writes a head record, of uvarints:
//
//	replica  applied index  its term  first slot  last slot  { database  length of its journal }
//
// The parts are valid only while the head matches the replica's Meta. So nothing needs to delete them when the keys
// change in another way, as by a snapshot, a split, or a release that saves no counts.

// countsPosition returns the start of the head record for the present state.
func (m *ShardState) countsPosition() []byte {
	position := make([]byte, 0, 32)
	for _, n := range [...]uint64{
		uint64(m.meta.Replica), uint64(m.meta.Applied), uint64(m.meta.AppliedTerm),
		uint64(m.meta.Slots.First), uint64(m.meta.Slots.Last),
	} {
		position = binary.AppendUvarint(position, n)
	}
	return position
}

// LoadKeyCounts reads the key counts that were saved for the state in which m was opened. They are only a cache, so it
// ignores what it cannot read.
func (m *ShardState) LoadKeyCounts(r engine.Reader) {
	if m.meta.Slots == nil {
		return
	}
	head, _ := r.Get(layout.KeyCountsHeadKey(m.shard))
	databases, current := bytes.CutPrefix(head, m.countsPosition())
	if !current {
		return
	}
	m.keyCounts = new(keyCountIndexes)
	for d := (codec.Decoder{Data: databases}); len(d.Data) > 0; {
		db, journalBytes := uint8(d.Uvarint(layout.Databases-1)), int(d.Uvarint(math.MaxInt32))
		if d.Failed {
			return
		}
		m.keyCounts[db] = keycounts.Load(journalBytes, func(part int) []byte {
			data, _ := r.Get(layout.KeyCountsKey(m.shard, db, part))
			return data
		})
	}
}

// HasUnsavedKeyCounts reports whether [Writer.SaveKeyCounts] has something to save.
func (m *ShardState) HasUnsavedKeyCounts() bool {
	if m.keyCounts == nil {
		return false
	}
	for _, x := range m.keyCounts {
		if x != nil && x.HasUnsavedTable() {
			return true
		}
	}
	return false
}

// SaveKeyCounts adds the latest key counts of a replica to the batch. From then on each commit keeps them current.
func (w *Writer) SaveKeyCounts(m *ShardState) {
	if !m.HasUnsavedKeyCounts() {
		return
	}
	for db, x := range m.keyCounts {
		if x == nil {
			continue
		}
		first := x.SaveTable(w.countsStore(m, db))
		w.wantsFlush = w.wantsFlush || first
	}
	w.touch(m)
}

// WantsFlush reports, once, that the first key counts of a database were saved. The Raft log cannot restore them, so a
// restart before the next flush of the engine would count all keys again. Later counts can start from earlier ones.
func (w *Writer) WantsFlush() bool {
	wanted := w.wantsFlush
	w.wantsFlush = false
	return wanted
}

func (w *Writer) countsStore(m *ShardState, db int) func(part int, data []byte) {
	return func(part int, data []byte) { w.batch.Set(layout.KeyCountsKey(m.shard, uint8(db), part), data) }
}

// continueKeyCounts adds the keys that the batch writes to the saved key counts, if there are any.
func (w *Writer) continueKeyCounts(m *ShardState) {
	if m.keyCounts == nil {
		return
	}
	var head []byte
	for db, x := range m.keyCounts {
		if x == nil {
			continue
		}
		journalBytes, saved := x.SaveJournal(w.countsStore(m, db))
		if !saved {
			continue
		}
		if head == nil {
			head = m.countsPosition()
		}
		head = binary.AppendUvarint(append(head, byte(db)), uint64(journalBytes))
	}
	if head != nil {
		w.batch.Set(layout.KeyCountsHeadKey(m.shard), head)
	}
}
