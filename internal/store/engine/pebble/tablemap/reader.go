package tablemap

import (
	"bytes"
	"sync"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/memtable"
)

// reader has the cursors of one lookup or scan.
//
// Readers are pooled, and a goroutine usually gets the one that it has just returned. So a command that reads several
// times in one collection finds the blocks of its earlier reads, although the engine knows nothing about commands.
type reader struct {
	cache  *blockCache
	single cursor // for keys outside collections
	// collection is the span of the collection that was read last; its start is its prefix. It is empty after a lookup
	// of another key. repeated is set from the second lookup or scan in it on.
	collection engine.Span
	repeated   bool
	// expectsMore is set if this collection or the one before was read more than once.
	expectsMore bool
	// narrowed is the part of layers that matters for the collection, and cursors[:used] have read it.
	layers   *layers
	narrowed stack
	cursors  []*cursor
	used     int
	sought   []byte // the key of a scan's last seek
}

// maxKeptCursors is how many tables of a collection a reader keeps blocks of. A large collection lies in hundreds of
// tables, and each goroutine of the loader has a reader.
const maxKeptCursors = 8

var readers = sync.Pool{New: func() any { return new(reader) }}

// begin prepares a lookup of a key, or a scan of its collection, and returns the tables to search.
func (r *reader) begin(l *layers, key []byte) stack {
	prefix, c := engine.CollectionOf(key), &r.collection
	again := prefix != nil && l == r.layers && bytes.Equal(prefix, c.Start)
	if again {
		r.repeated, r.expectsMore = true, true
		if r.used > maxKeptCursors {
			r.used = 0
		}
		return r.narrowed
	}
	c.Start, r.used = append(c.Start[:0], prefix...), 0
	if prefix == nil {
		return l.newestFirst
	}
	r.repeated, r.expectsMore = false, r.repeated
	c.End = engine.AppendPrefixEnd(c.End[:0], prefix)
	r.layers, r.narrowed = l, l.newestFirst.appendCollection(r.narrowed[:0], *c)
	return r.narrowed
}

// cursorFor returns a cursor for some blocks of a table. If the caller will probably want more of a small collection,
// the cursor reads all of it at once.
func (r *reader) cursorFor(t *table, blocks blockRange) *cursor {
	if len(r.collection.Start) == 0 {
		r.single.use(t, blocks, nil)
		return &r.single
	}
	c := r.cursorOfCollection(t)
	c.use(t, blocks, r.cache)
	if r.expectsMore && c.nearby == noBlocks {
		c.nearby = t.blocksOf(r.collection)
	}
	return c
}

// cursorOfCollection returns the cursor that has read the collection in a table, or else a free one.
func (r *reader) cursorOfCollection(t *table) *cursor {
	for _, c := range r.cursors[:r.used] {
		if c.table == t {
			return c
		}
	}
	if r.used == len(r.cursors) {
		r.cursors = append(r.cursors, new(cursor))
	}
	c := r.cursors[r.used]
	c.nearby = noBlocks
	r.used++
	return c
}

// get returns the newest state of a key in a table. Unknown without an error means that the table has nothing on the
// key, so older tables must be searched. The value lies in r's buffers.
func (r *reader) get(t *table, key []byte) ([]byte, memtable.State, error) {
	// A range deletion hides the key in older tables. In this table it hides only records with lower sequence numbers.
	state, deletion := memtable.Unknown, t.deletionOf(key)
	if deletion != nil {
		state = memtable.Deleted
	}
	block, found := t.blockOf(key)
	if !found {
		return nil, state, nil
	}
	if t.hasLargeBlock(blockRange{block, block}) {
		return nil, memtable.Unknown, errForm
	}
	c := r.cursorFor(t, blockRange{block, block})
	c.seekGE(key, block)
	switch {
	case c.err != nil:
		return nil, memtable.Unknown, c.err
	case !c.valid || !bytes.Equal(c.key, key):
		return nil, state, nil
	case c.deleted() || deletion != nil && c.trailer.SeqNum() < deletion.number:
		return nil, memtable.Deleted, nil
	}
	return c.value, memtable.Present, nil
}
