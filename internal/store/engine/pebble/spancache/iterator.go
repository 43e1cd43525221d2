package spancache

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine"
)

// Iterator is a [Source] over the cached keys. At the first key of which the cache knows nothing it ends with
// [engine.ErrNotCached].
type Iterator struct {
	spans  *Spans
	bounds engine.Span
	// rest is what is left of the current run. Ascending, the iterator is at its first record, and else at its last.
	rest    run
	current record
	err     error
}

// NewIterator returns an iterator over the keys within bounds.
func (s *Spans) NewIterator(bounds engine.Span) *Iterator { return &Iterator{spans: s, bounds: bounds} }

// First moves to the first key.
func (it *Iterator) First() bool { return it.SeekGE(it.bounds.Start) }

// Last moves to the last key.
func (it *Iterator) Last() bool { return it.SeekLT(it.bounds.End) }

// SeekGE moves to the first key that is not below key, which must not be below the bounds.
func (it *Iterator) SeekGE(key []byte) bool {
	for bytes.Compare(key, it.bounds.End) < 0 {
		r, found := it.spans.find(key, false)
		if !found {
			it.err = engine.ErrNotCached
			return false
		}
		it.rest = run{span: r.span, records: r.part(key, it.bounds.End).records}
		if len(it.rest.records) > 0 {
			it.current = it.rest.records[0]
			return true
		}
		key = r.span.End
	}
	return false
}

// SeekLT moves to the last key that is below key, which must not be above the bounds.
func (it *Iterator) SeekLT(key []byte) bool {
	for bytes.Compare(it.bounds.Start, key) < 0 {
		r, found := it.spans.find(key, true)
		if !found {
			it.err = engine.ErrNotCached
			return false
		}
		it.rest = run{span: r.span, records: r.part(it.bounds.Start, key).records}
		if len(it.rest.records) > 0 {
			it.current = it.rest.records[len(it.rest.records)-1]
			return true
		}
		key = r.span.Start
	}
	return false
}

// Next moves to the next key.
func (it *Iterator) Next() bool {
	it.rest.records = it.rest.records[1:]
	if len(it.rest.records) == 0 {
		return it.SeekGE(it.rest.span.End)
	}
	it.current = it.rest.records[0]
	return true
}

// Prev moves to the previous key.
func (it *Iterator) Prev() bool {
	it.rest.records = it.rest.records[:len(it.rest.records)-1]
	if len(it.rest.records) == 0 {
		return it.SeekLT(it.rest.span.Start)
	}
	it.current = it.rest.records[len(it.rest.records)-1]
	return true
}

// Key returns the current key.
func (it *Iterator) Key() []byte { return it.current.key }

// ValueAndErr returns the current value.
func (it *Iterator) ValueAndErr() ([]byte, error) { return it.current.value, nil }

// Error returns why the iterator has ended before its bound, or nil.
func (it *Iterator) Error() error { return it.err }

// Stats returns zeros: the cache has no deleted keys to step over.
func (*Iterator) Stats() pebble.IteratorStats { return pebble.IteratorStats{} }

// Close does nothing.
func (*Iterator) Close() error { return nil }
