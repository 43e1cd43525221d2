package memtable

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/store/engine"
)

// View shows the tables as they were between two commits. One goroutine at a time may use it.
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
	hidden []engine.Span
}

// partitionTree is the tree of one partition. Nobody changes it any more.
type partitionTree struct {
	partition int
	tree      *tree
}

// View returns a view of all keys. It calls openUnderlying while commits are blocked, so that the caller takes a
// matching view of the underlying engine.
func (t *Tables) View(openUnderlying func()) View {
	t.commits.RLock()
	changed := t.changedLocked()
	t.commits.RUnlock()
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

// ViewOf is View for the keys of one span.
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

// layers returns the layers of a view for a range of partitions. The caller holds commits for writing.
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
		if len(l.trees)+len(l.hidden) > 0 {
			layers = append(layers, l)
		}
	}
	return layers
}

// Empty reports whether the tables had nothing to show: the underlying engine alone has the state.
func (v *View) Empty() bool { return len(v.layers) == 0 }

// Get returns the newest value of a key, which the caller must not change.
func (v *View) Get(key []byte) ([]byte, State) {
	for i := range v.layers {
		l := &v.layers[i]
		if n := firstTree(l.trees, key); n < len(l.trees) && l.trees[n].partition == engine.Partition(key) {
			if r, ok := l.trees[n].tree.Get(searchRecord(key)); ok {
				return r.result()
			}
		}
		if anyContains(l.hidden, key) {
			return nil, Deleted
		}
	}
	return nil, Unknown
}

// Hides reports whether a key of the underlying engine is deleted by a range deletion, and returns the range. It does
// not look for a record of the key itself.
func (v *View) Hides(key []byte) (hidden engine.Span, ok bool) {
	for i := range v.layers {
		if hidden, ok = spanContaining(v.layers[i].hidden, key); ok {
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
		c.layers[i] = layerIterator{span: span, trees: trees[firstTree(trees, span.Start):]}
		c.layers[i].fill()
	}
	return c
}

// CursorDown returns a cursor over a span, in descending order.
func (v *View) CursorDown(span engine.Span) *Cursor {
	c := &Cursor{view: v, span: span, layers: make([]layerIterator, len(v.layers)), down: true}
	for i := range v.layers {
		trees := v.layers[i].trees
		n := firstTree(trees, span.End)
		if n < len(trees) && trees[n].partition == engine.Partition(span.End) {
			n++
		}
		c.layers[i] = layerIterator{span: span, trees: trees[:n], down: true}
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

// Next returns the next key with its value, or with Deleted. At the end it returns Unknown.
func (c *Cursor) Next() (key, value []byte, state State) {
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
	for i := range newest {
		if anyContains(c.view.layers[i].hidden, key) {
			value, state = nil, Deleted
		}
	}
	c.newestDeletion, c.noOlder = record{}, true
	if first.deleted && c.view.layers[newest].table == c.view.newest {
		c.newestDeletion = first
	}
	c.layers[newest].advance()
	for i := newest + 1; i < len(c.layers); i++ {
		if r := c.layers[i].peek(); r != nil && bytes.Equal(r.key(), key) {
			c.layers[i].advance()
			c.noOlder = false
		}
	}
	return key, value, state
}

// SkipTo moves an ascending cursor past all records below key.
func (c *Cursor) SkipTo(key []byte) {
	// The skipped keys may be live, so the next gap must not begin before key.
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

// fill copies the next records into the buffer.
func (w *layerIterator) fill() {
	w.records, w.limit = w.buffer[:0], min(max(2*w.limit, firstRecords), bufferedRecords)
	if w.down {
		w.fillDown()
		return
	}
	for len(w.trees) > 0 && w.trees[0].partition <= engine.Partition(w.span.End) {
		take := func(r record) bool {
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
