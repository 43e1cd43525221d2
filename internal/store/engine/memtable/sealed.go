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
	if s.table.run != nil {
		return s.table.run.bytes
	}
	s.table.each(0, engine.Partitions-1, func(_ int, p *partition) { bytes += p.bytes })
	return bytes
}

// DeletesRanges reports whether CopyTo writes range deletions.
func (s Sealed) DeletesRanges() bool { return len(s.table.hiddenSpans()) > 0 }

// CopyTo writes the contents of a sealed memtable to b, for the underlying engine. The range deletions come first,
// because the memtable's records are newer. Then follows the newest record of each key, in ascending order.
//
// It omits the tombstone of a key that was created and deleted within the memtable, unless exists finds the key in
// the underlying engine. Otherwise scans of a queue would have to skip all deleted elements. It calls exists with
// ascending keys.
func (s Sealed) CopyTo(b Writer, exists func(key []byte) bool) {
	hidden := s.table.hiddenSpans()
	for _, span := range hidden {
		b.DeleteRange(span)
	}
	if s.table.run != nil {
		s.table.run.copyTo(b, hidden)
		return
	}
	s.table.each(0, engine.Partitions-1, func(_ int, p *partition) {
		p.ascendSealed(func(r record) bool {
			switch {
			case !r.deleted:
				b.Set(r.key(), r.value())
			case hidden.contains(r.key()): // a range deletion makes the tombstone redundant
			case r.deletedFirst || exists(r.key()):
				b.Delete(r.key())
			}
			return true
		})
	})
}

// ascendSealed visits the records of one partition of a sealed memtable in key order, for a flush. The B-tree is
// built lazily, by scans. If it is still empty, sorting the records is cheaper than building it. visit runs without
// the lock, so that a throttled flush does not block readers; it must return true.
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

// bySlot returns a copy of a partition's records, grouped in ascending order of the low byte of their hash slot. It
// is a counting sort, and the first pass of sorting a memtable for a flush: it needs no comparisons, and leaves only
// small groups to sort.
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

// visitSorted visits a partition's records in key order, given records that bySlot has grouped by hash slot. To avoid
// CPU cache misses, it first sorts by record.order, eight key bytes that are stored inline. Then it takes a few
// records at a time: it prefetches their keys, sorts those with equal order, and visits them. It ignores the result
// of visit.
func visitSorted(records []record, visit func(record) bool) {
	for run := range runs(records, func(a, b record) bool { return a.slot() == b.slot() }) {
		slices.SortFunc(run, compareOrders)
	}
	for len(records) > 0 {
		n := min(prefetch.Group, len(records))
		// Records with equal order are not sorted among themselves yet, so they must stay in one group.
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

// sortTies finishes sorting records by key. They are already sorted by record.order, an inline copy of the eight key
// bytes that end at offset, so only runs with equal order remain. Such runs are common, since the subkeys of a
// collection share a prefix.
//
// Comparing whole keys would miss the CPU cache at each step. So sortTies loads the next eight key bytes into order,
// sorts by those, and recurses. It restores order afterwards, because the B-tree compares by it.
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

// runs splits records into runs of consecutive records for which alike is true, and yields each run as a subslice.
// The sorting code uses it to find the ties that one pass has left.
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
