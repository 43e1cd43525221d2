package pebble

import (
	"bytes"

	"github.com/katakv/katakv/internal/store/engine"
)

var _ engine.Keeper = (*Engine)(nil)

// Derived implements engine.Keeper. The data lies in the cache of values.
func (e *Engine) Derived(key []byte) []byte {
	data, _ := e.values.Get(key)
	return data
}

// KeepDerived implements engine.Keeper.
func (e *Engine) KeepDerived(key, data []byte) { e.values.Set(key, data, true) }

// derivedSpan returns the key range under which the value cache keeps data derived from the records of a span (see
// [engine.Keeper]): the same bounds with DerivedBit set. An ingestion drops that range, since it replaces the
// records.
func derivedSpan(span engine.Span) engine.Span {
	start, end := bytes.Clone(span.Start), bytes.Clone(span.End)
	for _, key := range [][]byte{start, end} {
		if len(key) > 0 {
			key[0] |= engine.DerivedBit
		}
	}
	return engine.Span{Start: start, End: end}
}
