package tablemap

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/katakv/katakv/internal/store/engine"
)

// extendedProperty marks a table whose filter is extended: it also has the prefix of each collection, and may be
// precise. Pebble and earlier releases read such a filter like any other.
const extendedProperty = "katakv.filter.extended"

// With usualBits for each entry, one in a hundred absent keys passes a filter. More bits hardly help, because Pebble's
// hash has only 32. So a precise filter has a second entry for each key and prefix, without its first byte, and one in
// ten thousand passes both. Its entries have preciseBits, and it is recognized by the number of probes that follows
// from those.
const usualBits, preciseBits, preciseProbes = 10, 11, 7

// probesFromEnd is where a Bloom filter stores its number of probes.
const probesFromEnd = 5

// bloomFilters reads Bloom filters. The argument, bits per key, is unused for reading: each filter stores its own
// parameters.
const bloomFilters = bloom.FilterPolicy(0)

// filter is the Bloom filter of a table. The zero value lets everything pass.
type filter struct {
	data              []byte
	extended, precise bool
}

func newFilter(data []byte, extended bool) filter {
	precise := extended && len(data) > probesFromEnd && data[len(data)-probesFromEnd] == preciseProbes
	return filter{data: data, extended: extended, precise: precise}
}

// mayHaveKey reports whether the table may have a key.
func (f *filter) mayHaveKey(key []byte) bool {
	return f.data == nil || f.hasEntry(key) && (!f.precise || f.hasEntry(secondEntry(key)))
}

// mayHaveCollection reports whether the table may have a key with the prefix of a collection.
func (f *filter) mayHaveCollection(prefix []byte) bool { return !f.extended || f.mayHaveKey(prefix) }

func (f *filter) hasEntry(entry []byte) bool {
	return bloomFilters.MayContain(pebble.TableFilter, f.data, entry)
}

func secondEntry(key []byte) []byte { return key[min(len(key), 1):] }

// NewFilterPolicy returns Pebble's Bloom filter, extended by the results of [engine.CollectionOf]. The map uses those
// only in tables that were written with [NewFilterMark].
func NewFilterPolicy() pebble.FilterPolicy {
	return extendedPolicy{FilterPolicy: bloom.FilterPolicy(usualBits)}
}

// NewPreciseFilterPolicy is NewFilterPolicy for level 0, where a lookup may ask dozens of filters. It takes over twice
// the memory.
func NewPreciseFilterPolicy() pebble.FilterPolicy {
	return extendedPolicy{FilterPolicy: bloom.FilterPolicy(preciseBits), precise: true}
}

type extendedPolicy struct {
	pebble.FilterPolicy
	precise bool
}

// NewWriter implements pebble.FilterPolicy.
func (p extendedPolicy) NewWriter(kind pebble.FilterType) pebble.FilterWriter {
	return &extendedWriter{FilterWriter: p.FilterPolicy.NewWriter(kind), precise: p.precise}
}

type extendedWriter struct {
	pebble.FilterWriter
	precise bool
	last    []byte // the prefix that was added last
}

// AddKey implements pebble.FilterWriter.
func (w *extendedWriter) AddKey(key []byte) {
	prefix := engine.CollectionOf(key)
	if prefix != nil && !bytes.Equal(prefix, w.last) {
		w.add(prefix)
		w.last = append(w.last[:0], prefix...)
	}
	w.add(key)
}

func (w *extendedWriter) add(key []byte) {
	w.FilterWriter.AddKey(key)
	if w.precise {
		w.FilterWriter.AddKey(secondEntry(key))
	}
}

// NewFilterMark returns a collector that only sets extendedProperty. Use it only if each level that has a filter
// gets it from this package.
func NewFilterMark() pebble.BlockPropertyCollector { return filterMark{} }

// filterMark implements pebble.BlockPropertyCollector, the only way to give a table a property.
type filterMark struct{}

func (filterMark) Name() string                                   { return extendedProperty }
func (filterMark) AddPointKey(sstable.InternalKey, []byte) error  { return nil }
func (filterMark) AddRangeKeys(sstable.Span) error                { return nil }
func (filterMark) SupportsSuffixReplacement() bool                { return false }
func (filterMark) AddPrevDataBlockToIndexBlock()                  {}
func (filterMark) FinishDataBlock(buffer []byte) ([]byte, error)  { return buffer, nil }
func (filterMark) FinishIndexBlock(buffer []byte) ([]byte, error) { return buffer, nil }
func (filterMark) FinishTable(buffer []byte) ([]byte, error)      { return buffer, nil }
func (filterMark) AddCollectedWithSuffixReplacement(_, _, _ []byte) error {
	return errors.ErrUnsupported
}
