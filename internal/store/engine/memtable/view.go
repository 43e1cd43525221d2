package memtable

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/store/engine"
)

// View shows the tables as they were between two commits. It never changes, so goroutines may share it.
type View struct {
	tables            *Tables
	newest            *table  // the newest table when the view was made, even if it was empty
	underlyingChanges int     // Tables.underlyingChanges when the view was made
	layers            []layer // one for each table that has something to show, the newest first
}

// layer is one table in a view.
type layer struct {
	table  *table
	trees  []partitionTree // in order of partition
	hidden spanSet
}

// partitionTree is the tree of one partition. Nobody changes it any more.
type partitionTree struct {
	partition int
	tree      *tree
}

// View returns a consistent snapshot of the memtables. It calls openUnderlying while commits are blocked, so that the
// caller takes a matching snapshot of the underlying engine. If nothing has changed since the last view, it reuses
// that view's layers.
func (t *Tables) View(openUnderlying func()) View {
	t.commits.RLock()
	changed := t.changedLocked()
	t.commits.RUnlock()
	// Do most of the sorting before commits are blocked.
	if changed {
		t.sort(0, engine.Partitions-1)
	}
	t.commits.Lock()
	defer t.commits.Unlock()
	if t.changedLocked() {
		t.lastView.layers, t.lastView.version = t.layers(0, engine.Partitions-1), t.version.Load()
	}
	openUnderlying()
	return View{t, (*t.all.Load())[0], t.underlyingChanges, t.lastView.layers}
}

// changedLocked reports whether lastView is out of date.
func (t *Tables) changedLocked() bool {
	return t.lastView.layers == nil || t.lastView.version != t.version.Load()
}

// ViewOf returns a consistent snapshot of the memtables for the keys of one span, as for a scan. Like View, it does
// most of the sorting first, and then calls openUnderlying while commits are blocked, so that the caller takes a
// matching snapshot of the underlying engine.
func (t *Tables) ViewOf(span engine.Span, openUnderlying func()) View {
	first, last := engine.Partition(span.Start), engine.Partition(span.End)
	t.sort(first, last)
	t.commits.Lock()
	defer t.commits.Unlock()
	openUnderlying()
	return View{t, (*t.all.Load())[0], t.underlyingChanges, t.layers(first, last)}
}

// sort inserts unsorted records into their trees before commits are blocked, so that little is left to do then.
func (t *Tables) sort(from, to int) {
	for _, table := range *t.all.Load() {
		table.sort(from, to)
	}
}

// layers builds the contents of a view (a snapshot of the memtables) for a range of partitions: one layer for each
// non-empty memtable, newest first, with its B-trees and deleted ranges. Only the newest memtable still changes, so
// only its trees are cloned, copy-on-write. The caller holds commits for writing.
func (t *Tables) layers(from, to int) []layer {
	layers := make([]layer, 0, 1)
	for i, table := range *t.all.Load() {
		l := layer{table: table, hidden: table.hiddenSpans()}
		table.each(from, to, func(index int, p *partition) {
			p.Lock()
			defer p.Unlock()
			tree := p.sortedTree()
			if tree.Len() == 0 {
				return
			}
			if i == 0 { // the other tables are sealed and do not change
				p.views++ // a write after this replaces a cell instead of overwriting it
				tree = tree.Clone()
			}
			l.trees = append(l.trees, partitionTree{index, tree})
		})
		if len(l.trees)+len(l.hidden) > 0 || table.run != nil {
			layers = append(layers, l)
		}
	}
	return layers
}

// Empty reports whether the tables had nothing to show: the underlying engine alone has the state.
func (v *View) Empty() bool { return len(v.layers) == 0 }

// Get looks up a key in the snapshot of the memtables, newest first. Unknown means that the caller must ask the
// underlying engine. Within a memtable, a record takes precedence over a deleted range, because it is newer. The
// caller must not change the value.
func (v *View) Get(key []byte) ([]byte, State) {
	for i := range v.layers {
		l := &v.layers[i]
		if n := firstTree(l.trees, key); n < len(l.trees) && l.trees[n].partition == engine.Partition(key) {
			if r, ok := l.trees[n].tree.Get(searchRecord(key)); ok {
				return r.result()
			}
		}
		value, state := l.table.run.get(key)
		if state != Unknown {
			return value, state
		}
		if l.hidden.contains(key) {
			return nil, Deleted
		}
	}
	return nil, Unknown
}

// Hides reports whether a key of the underlying engine is deleted by a range deletion, and returns the range. It does
// not look for a record of the key itself.
func (v *View) Hides(key []byte) (hidden engine.Span, ok bool) {
	for i := range v.layers {
		if hidden, ok = v.layers[i].hidden.find(key); ok {
			return hidden, true
		}
	}
	return engine.Span{}, false
}

// Cursor walks through the records of a view in key order, and records deleted keys for Prune.
type Cursor struct {
	view   *View
	span   engine.Span
	layers []layerIterator
	down   bool
	// newestDeletion is the record that Next returned last, if it is a deletion in the newest table; else its cell is
	// nil. noOlder says that no older table has a record of its key.
	newestDeletion record
	noOlder        bool
	skipped        skipLog
}

// Cursor returns a cursor over a span, in ascending order.
func (v *View) Cursor(span engine.Span) *Cursor {
	c := &Cursor{view: v, span: span, layers: make([]layerIterator, len(v.layers))}
	for i := range v.layers {
		trees := v.layers[i].trees
		c.layers[i] = layerIterator{span: span, trees: trees[firstTree(trees, span.Start):], run: v.layers[i].table.run}
		c.layers[i].fill()
	}
	return c
}

// CursorDown returns a cursor that merges the view's memtables over a span, in descending key order.
func (v *View) CursorDown(span engine.Span) *Cursor {
	c := &Cursor{view: v, span: span, layers: make([]layerIterator, len(v.layers)), down: true}
	for i := range v.layers {
		trees := v.layers[i].trees
		n := firstTree(trees, span.End)
		// span.End is exclusive, but its partition may also hold lower keys.
		if n < len(trees) && trees[n].partition == engine.Partition(span.End) {
			n++
		}
		c.layers[i] = layerIterator{span: span, trees: trees[:n], run: v.layers[i].table.run, down: true}
		c.layers[i].fill()
	}
	return c
}

// firstTree returns the index of the first tree that may hold key or a higher one.
func firstTree(trees []partitionTree, key []byte) int {
	n, _ := slices.BinarySearchFunc(trees, engine.Partition(key),
		func(p partitionTree, at int) int { return p.partition - at })
	return n
}

// Next merges the memtables of a view: it returns the next key in scan order, with the value from the newest memtable
// that has the key, or with Deleted. At the end it returns Unknown. It also remembers whether the record is a
// tombstone that Prune might drop.
func (c *Cursor) Next() (key, value []byte, state State) {
	// Find the layer whose next key comes first in scan order. Layers are listed newest first, so the newest wins a
	// tie.
	newest := -1
	for i := range c.layers {
		r := c.layers[i].peek()
		if r != nil && (newest < 0 || bytes.Compare(r.key(), key) < 0 != c.down && !bytes.Equal(r.key(), key)) {
			newest, key = i, r.key()
		}
	}
	if newest < 0 {
		return nil, nil, Unknown
	}
	first := *c.layers[newest].peek()
	value, state = first.result()
	// A range deletion in a newer memtable deletes the record.
	for i := range newest {
		if c.view.layers[i].hidden.contains(key) {
			value, state = nil, Deleted
		}
	}
	c.newestDeletion, c.noOlder = record{}, true
	if first.deleted && c.view.layers[newest].table == c.view.newest {
		c.newestDeletion = first
	}
	c.layers[newest].advance()
	// Skip the older versions of the key.
	for i := newest + 1; i < len(c.layers); i++ {
		if r := c.layers[i].peek(); r != nil && bytes.Equal(r.key(), key) {
			c.layers[i].advance()
			c.noOlder = false // a tombstone is still needed, to hide this older record
		}
	}
	return key, value, state
}

// SkipTo seeks an ascending cursor forward to the first record at or after key. Each memtable's iterator drops its
// buffered records below key, and searches its B-trees again only if none is left.
func (c *Cursor) SkipTo(key []byte) {
	// Restart the run of deleted keys. The skipped keys may be live, and Prune must not mark them as a deleted range.
	c.span.Start = bytes.Clone(key)
	c.skipped.hasLive, c.skipped.run = false, 0
	for i := range c.layers {
		w := &c.layers[i]
		for len(w.records) > 0 && string(w.records[0].key()) < string(key) {
			w.records = w.records[1:]
		}
		if len(w.records) == 0 {
			w.span, w.trees, w.last, w.limit = c.span, w.trees[firstTree(w.trees, key):], record{}, 0
			w.fill()
		}
	}
}

// An iterator copies firstRecords from a tree after a seek, since many scans need no more, and then twice as many each
// time, up to bufferedRecords.
const firstRecords, bufferedRecords = 4, 32

// layerIterator walks through the records of one layer.
type layerIterator struct {
	span    engine.Span
	trees   []partitionTree // those that are not finished
	run     *Run            // in place of trees, or nil
	records []record        // the next ones, stored in buffer
	buffer  [bufferedRecords]record
	last    record // the last record copied from the current tree, ascending only; its cell is nil at a tree's start
	down    bool   // descending
	limit   int    // of the records in the last fill
}

// peek returns the next record, or nil at the end.
func (w *layerIterator) peek() *record {
	if len(w.records) == 0 {
		return nil
	}
	return &w.records[0]
}

func (w *layerIterator) advance() {
	if w.records = w.records[1:]; len(w.records) == 0 {
		w.fill()
	}
}

// fill refills the iterator's buffer with the next records of one memtable, moving on to the next partition's B-tree
// when one is exhausted. The B-tree can only be iterated with a callback, so each refill seeks again. The batch size
// starts small and doubles, since many scans need only a few records.
func (w *layerIterator) fill() {
	w.records, w.limit = w.buffer[:0], min(max(2*w.limit, firstRecords), bufferedRecords)
	if w.run != nil {
		w.fillFromRun()
		return
	}
	if w.down {
		w.fillDown()
		return
	}
	for len(w.trees) > 0 && w.trees[0].partition <= engine.Partition(w.span.End) {
		take := func(r record) bool {
			// The seek resumes at the last record of the previous batch, which must not be returned twice.
			if w.last.cell != nil && bytes.Equal(r.key(), w.last.key()) {
				return true
			}
			w.records = append(w.records, r)
			return len(w.records) < w.limit
		}
		span := w.span
		if w.last.cell != nil {
			span.Start = w.last.key()
		}
		ascend(w.trees[0].tree, w.trees[0].partition, span, take)
		if n := len(w.records); n > 0 {
			w.last = w.records[n-1]
			return
		}
		w.trees, w.last = w.trees[1:], record{}
	}
}

// fillDown refills the buffer of a descending iterator from the highest partition that still has records in the span,
// and drops exhausted partitions. It lowers the span's exclusive end to the last key copied, so that the next refill
// resumes below that key.
func (w *layerIterator) fillDown() {
	take := func(r record) bool {
		w.records = append(w.records, r)
		return len(w.records) < w.limit
	}
	for n := len(w.trees) - 1; n >= 0 && w.trees[n].partition >= engine.Partition(w.span.Start); n-- {
		descend(w.trees[n].tree, w.trees[n].partition, w.span, take)
		if len(w.records) > 0 {
			w.span.End = w.records[len(w.records)-1].key()
			return
		}
		w.trees = w.trees[:n]
	}
}
