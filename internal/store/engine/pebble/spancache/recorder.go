package spancache

import (
	"bytes"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine"
)

// furtherBytes is how far a recorder reads beyond the end of its scan. When the scan is repeated, other commands may
// have removed its first few records. More would often cost another block.
const furtherBytes = 512

// Source has the methods of Pebble's iterator that a scan in one direction needs.
type Source interface {
	First() bool
	Last() bool
	Next() bool
	Prev() bool
	SeekGE(key []byte) bool
	SeekLT(key []byte) bool
	Key() []byte
	ValueAndErr() ([]byte, error)
	Stats() pebble.IteratorStats
	Error() error
	Close() error
}

// Recorder is a [Source] over Pebble's keys that adds what it has passed to the cache.
type Recorder struct {
	Source
	spans  *Spans
	bounds engine.Span
	// left is how many more bytes may be recorded.
	left int

	// The open run began with a seek to from. It has the records in the order of the scan.
	open, down bool
	from       []byte
	records    []record
	bytes      int
}

// NewRecorder wraps an iterator that has the given bounds, and was created after s.
func (s *Spans) NewRecorder(it Source, bounds engine.Span) *Recorder {
	return &Recorder{Source: it, spans: s, bounds: bounds, left: s.maxBytes / scanShare}
}

// First moves to the first key.
func (r *Recorder) First() bool {
	r.begin(r.bounds.Start, false)
	return r.arrived(r.Source.First())
}

// Last moves to the last key.
func (r *Recorder) Last() bool {
	r.begin(r.bounds.End, true)
	return r.arrived(r.Source.Last())
}

// SeekGE moves to the first key that is not below key, which must not be below the bounds.
func (r *Recorder) SeekGE(key []byte) bool {
	r.begin(key, false)
	return r.arrived(r.Source.SeekGE(key))
}

// SeekLT moves to the last key that is below key, which must not be above the bounds.
func (r *Recorder) SeekLT(key []byte) bool {
	r.begin(key, true)
	return r.arrived(r.Source.SeekLT(key))
}

// Next moves to the next key.
func (r *Recorder) Next() bool { return r.arrived(r.Source.Next()) }

// Prev moves to the previous key.
func (r *Recorder) Prev() bool { return r.arrived(r.Source.Prev()) }

// Close adds the last run to the cache, with up to furtherBytes more, and closes the source.
func (r *Recorder) Close() error {
	step := r.Next
	if r.down {
		step = r.Prev
	}
	limit := r.bytes + furtherBytes
	for r.open && r.bytes+r.records[len(r.records)-1].bytes() <= limit {
		step()
	}
	r.end(false)
	return r.Source.Close()
}

func (r *Recorder) begin(from []byte, down bool) {
	r.end(false)
	r.open, r.down, r.from, r.records, r.bytes = r.left > 0, down, bytes.Clone(from), nil, 0
}

// arrived records the result of a move, and returns it. Afterwards an open run has at least one record.
func (r *Recorder) arrived(valid bool) bool {
	if !r.open {
		return valid
	}
	if !valid {
		r.end(r.Error() == nil)
		return false
	}
	value, err := r.ValueAndErr()
	r.left -= recordBytes + len(r.Key()) + len(value)
	if err != nil || r.left < 0 { // the scan meets the error too
		r.end(false)
		return true
	}
	next := newRecord(r.Key(), value)
	r.records, r.bytes = append(r.records, next), r.bytes+next.bytes()
	return true
}

// end adds the open run to the cache. It reaches to the iterator's bound if atBound is set, and else to its last
// record.
func (r *Recorder) end(atBound bool) {
	wasOpen := r.open
	r.open = false
	if !wasOpen || !atBound && len(r.records) == 0 {
		return
	}
	span := engine.Span{Start: r.from, End: r.from}
	switch {
	case r.down && atBound:
		span.Start = bytes.Clone(r.bounds.Start)
	case r.down:
		span.Start = r.records[len(r.records)-1].key
	case atBound:
		span.End = bytes.Clone(r.bounds.End)
	default:
		span.End = engine.Successor(r.records[len(r.records)-1].key)
	}
	if r.down {
		slices.Reverse(r.records)
	}
	r.spans.add(run{span: span, records: r.records}, r.bytes)
}
