package memtable

import (
	"cmp"
	"iter"
	"slices"

	"github.com/katakv/katakv/internal/base/prefetch"
	"github.com/katakv/katakv/internal/store/engine"
)

// Sealed is a table that takes no more commits.
type Sealed struct{ table *table }

// Bytes returns about how many bytes CopyTo writes.
func (s Sealed) Bytes() (bytes int) {
	s.table.each(0, engine.Partitions-1, func(_ int, p *partition) { bytes += p.bytes })
	return bytes
}

// DeletesRanges reports whether CopyTo writes range deletions.
func (s Sealed) DeletesRanges() bool { return len(s.table.hiddenSpans()) > 0 }

// CopyTo writes the hidden ranges, and then the newest record of each key in ascending order. It omits the deletion of
// a key that was created and deleted within the table, unless exists finds the key in the underlying engine: in a
// queue, scans would otherwise have to skip all deleted elements. It calls exists with ascending keys.
func (s Sealed) CopyTo(b Writer, exists func(key []byte) bool) {
	hidden := s.table.hiddenSpans()
	for _, span := range hidden {
		b.DeleteRange(span)
	}
	s.table.each(0, engine.Partitions-1, func(_ int, p *partition) {
		p.ascendSealed(func(r record) bool {
			switch {
			case !r.deleted:
				b.Set(r.key(), r.value())
			case anyContains(hidden, r.key()):
			case r.deletedFirst || exists(r.key()):
				b.Delete(r.key())
			}
			return true
		})
	})
}

// ascendSealed visits all records of a sealed table's partition in order. If nobody has needed the tree yet, it only
// sorts them.
func (p *partition) ascendSealed(visit func(record) bool) {
	p.Lock()
	if p.tree.Len() > 0 {
		tree := p.sortedTree()
		p.Unlock()
		tree.Ascend(visit)
		return
	}
	records := bySlot(p.unsorted) // a copy, since a view may sort those meanwhile
	p.Unlock()
	visitSorted(records, visit)
}

// bySlot returns a copy of a partition's records that is sorted by their slots. It counts them instead of comparing.
func bySlot(records []record) []record {
	var starts [1<<8 + 1]int
	for _, r := range records {
		starts[int(r.slot())+1]++
	}
	for slot := range 1 << 8 {
		starts[slot+1] += starts[slot]
	}
	sorted := make([]record, len(records))
	for _, r := range records {
		sorted[starts[r.slot()]] = r
		starts[r.slot()]++
	}
	return sorted
}

// slot returns the third byte of the key, which tells the slots of a partition apart.
func (r record) slot() uint8 { return uint8(r.order >> 56) }

// visitSorted visits records in order, given those of bySlot. It orders them roughly without reading their cells, and
// then a few at a time, which it prefetches.
func visitSorted(records []record, visit func(record) bool) {
	for run := range runs(records, func(a, b record) bool { return a.slot() == b.slot() }) {
		slices.SortFunc(run, compareOrders)
	}
	for len(records) > 0 {
		n := min(prefetch.Group, len(records))
		for n < len(records) && records[n].order == records[n-1].order {
			n++
		}
		prefetchRecords(records[:min(n, prefetch.Group)])
		sortTies(records[:n], orderEnd)
		for _, r := range records[:n] {
			visit(r)
		}
		records = records[n:]
	}
}

const (
	// orderEnd is the offset of the first byte of a key that is not in record.order.
	orderEnd = 2 + orderBytes
	// Beyond maxOrderOffset, or for fewer than minReordered records, comparing whole keys is faster than another order.
	maxOrderOffset, minReordered = 64, 8
)

// sortRecords sorts the records of a partition by their keys.
func sortRecords(records []record) {
	slices.SortFunc(records, compareOrders)
	sortTies(records, orderEnd)
}

func compareOrders(a, b record) int { return cmp.Compare(a.order, b.order) }

// sortTies finishes the sorting of records that are sorted by their orders, which end at an offset of the keys. The
// elements of a collection all have the same order at first. Comparing their keys would miss the CPU's cache in each
// step, so they get the next eight bytes as their order for a while.
func sortTies(records []record, offset int) {
	for ties := range runs(records, func(a, b record) bool { return a.order == b.order }) {
		order := ties[0].order
		if len(ties) < minReordered || offset > maxOrderOffset {
			slices.SortFunc(ties, compare)
			continue
		}
		for group := range slices.Chunk(ties, prefetch.Group) {
			prefetchRecords(group)
			for i := range group {
				group[i].order = orderAt(group[i].key(), offset)
			}
		}
		slices.SortFunc(ties, compareOrders)
		sortTies(ties, offset+orderBytes)
		for i := range ties {
			ties[i].order = order
		}
	}
}

// runs returns each run of neighbors that are alike.
func runs(records []record, alike func(a, b record) bool) iter.Seq[[]record] {
	return func(yield func([]record) bool) {
		for rest := records; len(rest) > 0; {
			n := 1
			for n < len(rest) && alike(rest[0], rest[n]) {
				n++
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// prefetchRecords prefetches cells, and then their keys and values.
func prefetchRecords(records []record) {
	for _, r := range records {
		prefetch.At(r.cell)
	}
	for _, r := range records {
		prefetch.Bytes(r.data)
	}
}
