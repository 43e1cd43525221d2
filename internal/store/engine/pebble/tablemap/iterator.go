package tablemap

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine"
)

// ErrRead is wrapped by the errors of an [Iterator].
var ErrRead = errors.New("read a table")

// Iterator has the methods of Pebble's iterator that a scan in one direction needs. It merges the tables that have
// keys of one collection.
type Iterator struct {
	layers *layers
	reader *reader
	bounds engine.Span
	// sources are the tables that may have keys or range deletions within the bounds, newest first.
	sources []source
	way     direction
	current *cursor // nil after the last key
	steps   int
	err     error
}

type source struct {
	table  *table
	cursor *cursor // nil if the table has no key of the collection
}

// maxScannedTables is how many tables of one layer a scan may cover. It begins with a read of each, whereas Pebble
// reads one table after the other.
const maxScannedTables = 2

// Open finds the tables to merge, without reading them. If it returns false, the caller must close the iterator and use
// one of Pebble's.
func (it *Iterator) Open() bool {
	r := it.reader
	for _, layer := range r.begin(it.layers, it.bounds.Start) {
		part := overlapping(layer, it.bounds)
		if len(part) > maxScannedTables {
			return false
		}
		for _, p := range part {
			if p.table == nil {
				return false
			}
			s := source{table: p.table}
			if p.table.filter.mayHaveCollection(r.collection.Start) {
				blocks := p.table.blocksOf(it.bounds)
				if p.table.hasLargeBlock(blocks) {
					return false
				}
				s.cursor = r.cursorFor(p.table, blocks)
			}
			it.sources = append(it.sources, s)
		}
	}
	return true
}

// First moves to the first key.
func (it *Iterator) First() bool { return it.SeekGE(it.bounds.Start) }

// Last moves to the last key.
func (it *Iterator) Last() bool { return it.SeekLT(it.bounds.End) }

// SeekGE moves to the first key that is not below key, which must not be below the bounds.
func (it *Iterator) SeekGE(key []byte) bool { return it.seek(key, forward) }

// SeekLT moves to the last key that is below key, which must not be above the bounds.
func (it *Iterator) SeekLT(key []byte) bool { return it.seek(key, backward) }

// Next moves to the next key, after First or SeekGE.
func (it *Iterator) Next() bool {
	it.stepPast(it.current)
	return it.settle()
}

// Prev moves to the previous key, after Last or SeekLT.
func (it *Iterator) Prev() bool { return it.Next() } // the seek has set the direction

func (it *Iterator) seek(key []byte, way direction) bool {
	r := it.reader
	it.way, r.sought = way, append(r.sought[:0], key...) // key may lie in a cursor's buffer
	for _, s := range it.sources {
		if s.cursor != nil {
			it.seekIn(s.cursor, r.sought)
		}
	}
	return it.settle()
}

func (it *Iterator) seekIn(c *cursor, key []byte) {
	block := c.table.index.search(key)
	if it.way == forward {
		c.seekGE(key, block)
	} else {
		c.seekLT(key, min(block, c.wanted.last))
	}
}

// settle goes on from the cursors' positions to the first key that is not deleted.
func (it *Iterator) settle() bool {
	for {
		at := it.foremost()
		if at < 0 {
			it.current = nil
			return false
		}
		it.current = it.sources[at].cursor
		if it.skipDeletedRange(at) {
			continue
		}
		if !it.current.deleted() {
			return true
		}
		it.stepPast(it.current)
	}
}

// foremost returns the newest source of the next key, or -1 at the end of the scan or after an error.
func (it *Iterator) foremost() int {
	at := -1
	var key []byte
	for i, s := range it.sources {
		switch c := s.cursor; {
		case c == nil:
		case c.err != nil:
			it.err = fmt.Errorf("%w: %w", ErrRead, c.err)
			return -1
		case c.valid && (at < 0 || bytes.Compare(key, c.key) == int(it.way)):
			at, key = i, c.key
		}
	}
	if at < 0 || !it.bounds.Contains(key) {
		return -1
	}
	return at
}

// skipDeletedRange moves on and returns true if a range deletion hides the record of the source with the index at.
func (it *Iterator) skipDeletedRange(at int) bool {
	c := it.sources[at].cursor
	for i, newer := range it.sources[:at] {
		d := newer.table.deletionOf(c.key)
		if d != nil {
			it.seekPast(d, it.sources[i+1:])
			return true
		}
	}
	d := c.table.deletionOf(c.key)
	if d == nil || c.trailer.SeqNum() >= d.number {
		return false
	}
	it.stepPast(c)
	return true
}

// seekPast moves the cursors of older tables out of a deleted range.
func (it *Iterator) seekPast(d *deletion, older []source) {
	deleted, edge := engine.Span{Start: d.start, End: d.end}, d.end
	if it.way == backward {
		edge = d.start
	}
	for _, s := range older {
		within := s.cursor != nil && s.cursor.valid && deleted.Contains(s.cursor.key)
		if within {
			it.seekIn(s.cursor, edge)
		}
	}
}

// stepPast moves all cursors past the key of one of them.
func (it *Iterator) stepPast(last *cursor) {
	for _, s := range it.sources {
		c := s.cursor
		hasOlderVersion := c != nil && c != last && c.valid && bytes.Equal(c.key, last.key)
		if hasOlderVersion {
			c.step(it.way)
		}
	}
	last.step(it.way)
	it.steps++
}

// Key returns the current key.
func (it *Iterator) Key() []byte { return it.current.key }

// ValueAndErr returns the current value.
func (it *Iterator) ValueAndErr() ([]byte, error) { return it.current.value, nil }

// Error returns why the iterator has ended before its bound, or nil.
func (it *Iterator) Error() error { return it.err }

// Stats returns how many keys the iterator has passed, deleted ones too, as forward steps.
func (it *Iterator) Stats() (stats pebble.IteratorStats) {
	stats.ForwardStepCount[pebble.InternalIterCall] = it.steps
	return stats
}

// Close releases the tables. Only Error may be called afterwards.
func (it *Iterator) Close() error {
	readers.Put(it.reader)
	it.layers.reading.RUnlock()
	return nil
}
