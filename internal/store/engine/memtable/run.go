package memtable

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/katakv/katakv/internal/store/engine"
)

// Run is a batch that is sorted, to become a sealed table as it is. A record there needs no cell, bucket or place in
// a tree, which together take several times as much memory as a small record itself. A run never changes.
type Run struct {
	changes []change
	// sorted has the position of the last change of each key, in key order. It omits those that a later range deletes.
	sorted []uint32
	// bytes is about the size of the records in a batch of the underlying engine.
	bytes int
}

// runRecordBytes is about what a record of a run takes in memory besides its size in [Run.bytes].
const runRecordBytes = 40

// NewRun sorts a batch for [Tables.CommitRun]. The batch must get no further changes until it is reset.
func NewRun(b *Batch) *Run {
	b.isRun = true
	r := &Run{changes: b.changes, sorted: make([]uint32, 0, len(b.changes))}
	var ranges []uint32
	for at := range r.changes {
		switch {
		case r.changes[at].kind != changeDeleteRange:
			r.sorted = append(r.sorted, uint32(at))
		case len(r.sorted) > 0: // an earlier range deletes nothing of the run
			ranges = append(ranges, uint32(at))
		}
	}
	// The last change of a key is sorted first, because CompactFunc keeps the first of equal elements.
	slices.SortFunc(r.sorted, func(a, b uint32) int {
		return cmp.Or(bytes.Compare(r.key(a), r.key(b)), cmp.Compare(b, a))
	})
	r.sorted = slices.CompactFunc(r.sorted, func(a, b uint32) bool { return bytes.Equal(r.key(a), r.key(b)) })
	r.omitDeleted(ranges)
	for _, at := range r.sorted {
		r.bytes += len(r.changes[at].data) + changeBytes
	}
	return r
}

// omitDeleted removes the records that are followed by the deletion of their range. ranges are the positions of those.
func (r *Run) omitDeleted(ranges []uint32) {
	isDeleted := make([]bool, len(r.changes))
	for _, deletion := range ranges {
		for _, at := range r.within(engine.Span{Start: r.key(deletion), End: r.changes[deletion].value()}) {
			isDeleted[at] = isDeleted[at] || at < deletion
		}
	}
	r.sorted = slices.DeleteFunc(r.sorted, func(at uint32) bool { return isDeleted[at] })
}

func (r *Run) key(at uint32) []byte { return r.changes[at].key() }

// search returns the index in sorted of the first key that is not below key.
func (r *Run) search(key []byte) (i int, found bool) {
	return slices.BinarySearchFunc(r.sorted, key, func(at uint32, key []byte) int {
		return bytes.Compare(r.key(at), key)
	})
}

// within returns the part of sorted that lies in a span.
func (r *Run) within(span engine.Span) []uint32 {
	from, _ := r.search(span.Start)
	to, _ := r.search(span.End)
	return r.sorted[from:max(from, to)]
}

// get returns the record of a key. r may be nil.
func (r *Run) get(key []byte) ([]byte, State) {
	if r == nil {
		return nil, Unknown
	}
	i, found := r.search(key)
	if !found {
		return nil, Unknown
	}
	c := &r.changes[r.sorted[i]]
	if c.kind == changeDelete {
		return nil, Deleted
	}
	return c.value(), Present
}

// copyTo writes the records in key order, except for deletions that hidden makes redundant.
func (r *Run) copyTo(w Writer, hidden spanSet) {
	for _, at := range r.sorted {
		switch c := &r.changes[at]; {
		case c.kind == changeSet:
			w.Set(c.key(), c.value())
		case !hidden.contains(c.key()):
			w.Delete(c.key())
		}
	}
}

// fillFromRun is [layerIterator.fill] for a run. It narrows the span to the records that it has not copied.
func (w *layerIterator) fillFromRun() {
	rest := w.run.within(w.span)
	cells := make([]cell, min(w.limit, len(rest)))
	if len(cells) == 0 {
		return
	}
	for i := range cells {
		at := rest[i]
		if w.down {
			at = rest[len(rest)-1-i]
		}
		c := &w.run.changes[at]
		cells[i] = cell{data: c.data, keyBytes: c.keyBytes, deleted: c.kind == changeDelete}
		w.records = append(w.records, record{cell: &cells[i]})
	}
	last := cells[len(cells)-1].key()
	if w.down {
		w.span.End = last
	} else {
		w.span.Start = engine.Successor(last)
	}
}

// CommitRun is [Tables.Commit] for a run. It seals the newest table, even if that is empty, and adds the run as a
// second sealed table. One call of [Tables.WriteOldest] writes both.
func (t *Tables) CommitRun(r *Run) {
	sealed := &table{run: r}
	sealed.hideRanges(r.changes)
	sealed.bytes.Store(int64(r.bytes + len(r.changes)*runRecordBytes))
	sealed.committed.Store(sealed.bytes.Load())
	t.commits.Lock()
	defer t.commits.Unlock()
	t.setTables(slices.Concat([]*table{{}, sealed}, *t.all.Load()))
}

// RunBytes returns the part of [Tables.Bytes] that runs take.
func (t *Tables) RunBytes() (bytes int64) {
	for _, table := range *t.all.Load() {
		if table.run != nil {
			bytes += table.bytes.Load()
		}
	}
	return bytes
}

// IsRun reports whether the table is a [Run].
func (s Sealed) IsRun() bool { return s.table.run != nil }
