package memtable

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv/internal/base/prefetch"
	"github.com/katakv/katakv/internal/store/engine"
)

// size returns about how many bytes writeTo writes. The table must be sealed.
func (t *table) size() (bytes int) {
	t.each(0, engine.Partitions-1, func(_ int, p *partition) { bytes += p.bytes })
	return bytes
}

// writeTo writes the hidden ranges and then the newest record of each key. It omits the deletion of a key that was
// created and deleted within the table, unless exists finds the key in the underlying engine: in a queue, scans would
// otherwise have to skip all deleted elements. The table must be sealed.
func (t *table) writeTo(b Writer, exists func(key []byte) bool) {
	hidden := t.hiddenSpans()
	for _, span := range hidden {
		b.DeleteRange(span)
	}
	t.each(0, engine.Partitions-1, func(_ int, p *partition) {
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
	records := slices.Clone(p.unsorted) // a view may sort those meanwhile
	p.Unlock()
	visitSorted(records, visit)
}

// visitSorted sorts records and visits them. It orders them roughly without reading their cells, and then a few at a
// time, which it prefetches.
func visitSorted(records []record, visit func(record) bool) {
	slices.SortFunc(records, func(a, b record) int { return cmp.Compare(a.order, b.order) })
	for len(records) > 0 {
		n := min(prefetch.Group, len(records))
		for n < len(records) && records[n].order == records[n-1].order {
			n++
		}
		prefetchRecords(records[:n])
		slices.SortFunc(records[:n], compare)
		for _, r := range records[:n] {
			visit(r)
		}
		records = records[n:]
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
