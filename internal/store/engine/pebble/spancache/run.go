package spancache

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/store/engine"
)

// runBytes and recordBytes are the memory of these structs, for a run with the unused part of its tree's node.
const runBytes, recordBytes = 128, 48

// run has all records of a span, in ascending order. It is immutable.
type run struct {
	span    engine.Span
	records []record
}

type record struct{ key, value []byte }

// newRecord copies a key and its value.
func newRecord(key, value []byte) record {
	both := slices.Concat(key, value)
	return record{key: both[:len(key):len(key)], value: both[len(key):len(both):len(both)]}
}

func (r record) bytes() int { return recordBytes + len(r.key) + len(r.value) }

// startingAt returns a run for searches in a tree.
func startingAt(key []byte) run { return run{span: engine.Span{Start: key}} }

func startsBefore(a, b run) bool { return bytes.Compare(a.span.Start, b.span.Start) < 0 }

// position returns the index of the first record that is not below key.
func (r run) position(key []byte) int {
	compare := func(r record, key []byte) int { return bytes.Compare(r.key, key) }
	at, _ := slices.BinarySearchFunc(r.records, key, compare)
	return at
}

// part returns the run of the keys in [from, to).
func (r run) part(from, to []byte) run {
	return run{span: engine.Span{Start: from, End: to}, records: r.records[r.position(from):r.position(to)]}
}
