package memtable

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"sync"
	"sync/atomic"

	"github.com/google/btree"

	"github.com/katakv/katakv/internal/base/prefetch"
	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// btreeDegree makes insertions cheapest, measured with records of 200 bytes.
	btreeDegree = 16

	// recordBytes is about what a record takes in memory besides its key and value.
	recordBytes = 80

	// headBytes makes a cell as large as a CPU cache line.
	headBytes = 30
)

// record is a key in a partition's tree.
type record struct {
	order uint64 // bytes 2 to 9 of the key: most comparisons need no more
	*cell
}

// cell holds the newest record of a key. A later write of the key overwrites the cell, unless a view may show it.
type cell struct {
	data     []byte // the key and its value
	keyBytes uint32
	views    uint32 // partition.views when the cell was made: if that has not changed, no view shows the cell
	deleted  bool
	// deletedFirst says that the table's first change of the key was a deletion. The key then probably exists in an
	// older table or the underlying engine, and a deletion must be written.
	deletedFirst bool
	keyPrefix    [headBytes]byte // the start of the key, to compare most keys without reading data
}

func newCell(data []byte, keyBytes, views uint32, deleted, deletedFirst bool) *cell {
	c := &cell{data: data, keyBytes: keyBytes, views: views, deleted: deleted, deletedFirst: deletedFirst}
	copy(c.keyPrefix[:], c.key())
	return c
}

// hasKey reports whether the cell is that of key.
func (c *cell) hasKey(key []byte) bool {
	if len(key) <= headBytes {
		return int(c.keyBytes) == len(key) && string(c.keyPrefix[:len(key)]) == string(key)
	}
	return string(c.keyPrefix[:]) == string(key[:headBytes]) && bytes.Equal(c.key(), key)
}

func (c *cell) key() []byte   { return c.data[:c.keyBytes:c.keyBytes] }
func (c *cell) value() []byte { return c.data[c.keyBytes:] }

// searchRecord returns a record to search a tree with.
func searchRecord(key []byte) record {
	return record{orderOf(key), &cell{data: key, keyBytes: uint32(len(key))}}
}

// orderOf returns bytes 2 to 9 of a key as a number that sorts like them. The first two bytes select the partition.
func orderOf(key []byte) uint64 { return orderAt(key, orderEnd-orderBytes) }

const orderBytes = 8

// orderAt returns eight bytes of a key, starting at an offset, as a big-endian number, so that sorting can compare
// integers instead of keys. A short key is padded with zeros.
func orderAt(key []byte, from int) uint64 {
	if len(key) >= from+orderBytes {
		return binary.BigEndian.Uint64(key[from:])
	}
	var rest [orderBytes]byte
	if len(key) > from {
		copy(rest[:], key[from:])
	}
	return binary.BigEndian.Uint64(rest[:])
}

func compare(a, b record) int {
	if a.order != b.order {
		return cmp.Compare(a.order, b.order)
	}
	return bytes.Compare(a.key(), b.key())
}

func before(a, b record) bool { return compare(a, b) < 0 }

type tree = btree.BTreeG[record]

// partition holds the keys with the same first two bytes, in a tree and in an index by hash.
type partition struct {
	sync.RWMutex
	// tree lacks the records in unsorted, which sortedTree inserts when the order is needed.
	tree     *tree
	unsorted []record
	cells    cellIndex
	// views counts the views that have taken the tree.
	views uint32
	// bytes is about the size of the records in a batch of the underlying engine, or a little less.
	bytes int
}

// changeBytes is what a change takes in such a batch besides its key and value.
const changeBytes = 8

// table holds the changes of some consecutive commits.
type table struct {
	partitions     [engine.Partitions >> 8]atomic.Pointer[[engine.Partitions >> 8]atomic.Pointer[partition]]
	bytes          atomic.Int64 // memory of the records
	committed      atomic.Int64 // size of all commits, including overwritten records
	rangeDeletions atomic.Int64 // by commits, not by Cursor.Prune
	// run, unless nil, has all records in place of the partitions.
	run *Run

	hiddenMu sync.Mutex
	// hidden lists deleted ranges and gaps. Older tables and the underlying engine are not read there; the table's own
	// records are newer than the deletion.
	hidden atomic.Pointer[spanSet]
}

// partition returns the partition with an index, or nil.
func (t *table) partition(index int) *partition {
	if row := t.partitions[index>>8].Load(); row != nil {
		return row[index&0xff].Load()
	}
	return nil
}

// ensurePartition returns the memtable's partition for an index (the first two bytes of a key), and creates it if
// needed. Partitions are in a two-level array whose rows are allocated on demand, since most are never used.
// Concurrent commits need no lock: if two create the same row or partition, the compare-and-swap lets one win.
func (t *table) ensurePartition(index int) *partition {
	row := &t.partitions[index>>8]
	if row.Load() == nil {
		row.CompareAndSwap(nil, new([engine.Partitions >> 8]atomic.Pointer[partition]))
	}
	p := &row.Load()[index&0xff]
	if p.Load() == nil {
		p.CompareAndSwap(nil, &partition{tree: btree.NewG(btreeDegree, before), cells: newCellIndex()})
	}
	return p.Load()
}

// each calls visit for the memtable's existing partitions with indexes in [from, to], in key order.
func (t *table) each(from, to int, visit func(index int, p *partition)) {
	for index := from; index <= to; index++ {
		if t.partitions[index>>8].Load() == nil {
			index |= 0xff // partitions are allocated in rows of 256: skip the rest of this absent row
			continue
		}
		if p := t.partition(index); p != nil {
			visit(index, p)
		}
	}
}

// get looks up a key in one memtable. Unknown means that the caller must ask older memtables and the underlying
// engine. A key in a deleted range counts as Deleted only if the memtable has no record of it, because the memtable's
// own records are newer than its range deletions.
func (t *table) get(key []byte, hash uint32) ([]byte, State) {
	if p := t.partition(engine.Partition(key)); p != nil {
		p.RLock()
		defer p.RUnlock()
		if c := p.cells.find(key, hash); c != nil {
			return c.result()
		}
	}
	value, state := t.run.get(key)
	if state == Unknown && t.hiddenSpans().contains(key) {
		return nil, Deleted
	}
	return value, state
}

// prefetch loads into the CPU cache the memory that put will read for up to [prefetch.Group] changes, and returns the
// hashes of their keys. It makes one pass for each pointer on the way (partition, hash bucket, cell), so that the
// cache misses of different keys overlap. Prefetching is only a hint, so it skips a partition that is locked.
func (t *table) prefetch(changes []change) (hashes [prefetch.Group]uint32) {
	var partitions [prefetch.Group]*partition
	for i := range changes {
		key := changes[i].key()
		hashes[i], partitions[i] = hashOf(key), t.partition(engine.Partition(key))
		prefetch.At(partitions[i])
	}
	for _, step := range []func(*cellIndex, uint32){(*cellIndex).prefetchBucket, (*cellIndex).prefetchCell} {
		for i, p := range partitions[:len(changes)] {
			if p != nil && p.TryRLock() {
				step(&p.cells, hashes[i])
				p.RUnlock()
			}
		}
	}
	return hashes
}

// put applies a Set or Delete to the memtable, and returns by how many bytes the memtable grows. A Delete is stored
// as a tombstone, since older data may have the key.
func (t *table) put(c *change, hash uint32) int {
	key := c.key()
	p := t.ensurePartition(engine.Partition(key))
	p.Lock()
	defer p.Unlock()
	deleted := c.kind == changeDelete
	old := p.cells.find(key, hash)
	if old == nil {
		// The last argument sets deletedFirst: a key that is deleted before it is written here probably exists in older
		// data, so the flush writes its tombstone without checking that.
		p.insert(hash, newCell(c.data, c.keyBytes, p.views, deleted, deleted))
		p.bytes += len(c.data) + changeBytes
		return len(c.data) + recordBytes
	}
	growth := len(c.data) - len(old.data)
	p.bytes += growth
	// Views (snapshots) share cells with the table. A cell may be overwritten only if no view was taken since it was
	// made. Otherwise the view must keep the old value, and a new cell replaces it.
	if old.views == p.views {
		old.data, old.deleted = c.data, deleted // overwritten in place, without an allocation
	} else {
		p.insert(hash, newCell(c.data, c.keyBytes, p.views, deleted, old.deletedFirst))
	}
	return growth
}

// insert adds a cell, or replaces the cell that has the same key.
func (p *partition) insert(hash uint32, c *cell) {
	p.unsorted = append(p.unsorted, record{orderOf(c.key()), c})
	p.cells.put(hash, c)
}

// sortedTree inserts the unsorted records into the partition's B-tree and returns it. Commits only append records to
// p.unsorted, so sorting is put off until the key order is needed, as by a scan. The caller holds the lock for writing.
func (p *partition) sortedTree() *tree {
	sortRecords(p.unsorted)
	for _, r := range p.unsorted {
		p.tree.ReplaceOrInsert(r)
	}
	p.unsorted = nil
	return p.tree
}

// sort calls sortedTree for a range of partitions.
func (t *table) sort(from, to int) {
	t.each(from, to, func(_ int, p *partition) {
		p.Lock()
		defer p.Unlock()
		p.sortedTree()
	})
}

// remove removes a record of p. The caller holds p's lock and has called sortedTree.
func (t *table) remove(p *partition, r record) {
	p.tree.Delete(r)
	p.cells.remove(r.key(), hashOf(r.key()))
	p.bytes -= len(r.data) + changeBytes
	t.bytes.Add(-int64(len(r.data) + recordBytes))
}

// hideRanges records the range deletions among some changes as hidden, which masks older memtables and the underlying
// engine.
func (t *table) hideRanges(changes []change) {
	var spans []engine.Span
	for i := range changes {
		if c := &changes[i]; c.kind == changeDeleteRange {
			spans = append(spans, engine.Span{Start: c.key(), End: c.value()})
		}
	}
	t.hiddenMu.Lock()
	defer t.hiddenMu.Unlock()
	t.hidden.Store(new(t.hiddenSpans().with(spans...)))
}

// deleteRange removes the memtable's own records in a range, which must be hidden already. In the opposite order, a
// concurrent reader could miss a removed key here and find an older value.
func (t *table) deleteRange(span engine.Span) {
	t.rangeDeletions.Add(1)
	t.each(engine.Partition(span.Start), engine.Partition(span.End), func(index int, p *partition) {
		p.Lock()
		defer p.Unlock()
		var removed []record // collected first: the tree must not change during an iteration
		ascend(p.sortedTree(), index, span, func(r record) bool {
			removed = append(removed, r)
			return true
		})
		for _, r := range removed {
			t.remove(p, r)
		}
	})
}

// holdsMoreThan reports whether the memtable has more than limit records in a span, which tells whether a range
// deletion would be slow. It takes the write lock because sortedTree inserts pending records into the tree.
func (t *table) holdsMoreThan(span engine.Span, limit int) bool {
	n := 0
	t.each(engine.Partition(span.Start), engine.Partition(span.End), func(index int, p *partition) {
		p.Lock()
		defer p.Unlock()
		ascend(p.sortedTree(), index, span, func(record) bool {
			n++
			return n <= limit
		})
	})
	return n > limit
}

// hiddenSpans returns the hidden ranges, which the caller must not change.
func (t *table) hiddenSpans() spanSet {
	if cleared := t.hidden.Load(); cleared != nil {
		return *cleared
	}
	return nil
}

// ascend visits the records of a partition's tree that lie in a span, in ascending order, until visit returns false.
// index is the partition's. Only the partition of span.Start needs a seek, and only there is one valid: the tree's
// comparison assumes that keys share their first two bytes.
func ascend(tree *tree, index int, span engine.Span, visit func(record) bool) {
	inside := func(r record) bool { return string(r.key()) < string(span.End) && visit(r) }
	if index == engine.Partition(span.Start) {
		tree.AscendGreaterOrEqual(searchRecord(span.Start), inside)
	} else {
		tree.Ascend(inside)
	}
}

// descend visits the records of a partition's tree that lie in a span, in descending order, until visit returns
// false. index is the partition's. Only the partition of span.End needs a seek. The seek includes span.End, which the
// span excludes, so that key is skipped.
func descend(tree *tree, index int, span engine.Span, visit func(record) bool) {
	inside := func(r record) bool { return string(r.key()) >= string(span.Start) && visit(r) }
	if index != engine.Partition(span.End) {
		tree.Descend(inside)
		return
	}
	tree.DescendLessOrEqual(searchRecord(span.End), func(r record) bool {
		return bytes.Equal(r.key(), span.End) || inside(r)
	})
}
