package tablemap

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/memtable"
	"github.com/katakv/katakv/internal/store/engine/pebble/spancache"
)

// walk returns the keys and values of a scan, which it closes. After three keys it seeks to jump, if that lies ahead.
func (m *mapped) walk(it spancache.Source, way direction, jump []byte) (all []string) {
	first, next, seek := it.First, it.Next, it.SeekGE
	if way == backward {
		first, next, seek = it.Last, it.Prev, it.SeekLT
	}
	for more := first(); more; {
		value, err := it.ValueAndErr()
		m.must(err)
		all = append(all, fmt.Sprintf("%q=%q", it.Key(), value))
		if len(all) == 3 && jump != nil && bytes.Compare(jump, it.Key()) == int(way) {
			more = seek(jump)
		} else {
			more = next()
		}
	}
	m.must(errors.Join(it.Error(), it.Close()))
	return all
}

// compareScans scans a random part of each collection in both directions.
func (m *mapped) compareScans() {
	m.t.Helper()
	for first := 0; first < testKeys/2; first += collectionKeys {
		at := []int{m.random.IntN(collectionKeys), m.random.IntN(collectionKeys), m.random.IntN(collectionKeys)}
		slices.Sort(at)
		span, jump := engine.Span{Start: keyOf(first + at[0]), End: keyOf(first + at[2])}, keyOf(first+at[1])
		if at[0] == at[2] || m.random.IntN(2) == 0 {
			span = wholeCollection(first)
		}
		for _, way := range []direction{forward, backward} {
			it := m.openIterator(span)
			if it == nil {
				continue
			}
			got := m.walk(it, way, jump)
			own, err := m.db.NewIter(&pebble.IterOptions{LowerBound: span.Start, UpperBound: span.End})
			m.must(err)
			want := m.walk(own, way, jump)
			if !slices.Equal(got, want) {
				m.t.Fatalf("%q in direction %d: the map has\n%v\nand Pebble\n%v", span, way, got, want)
			}
		}
	}
}

// openIterator returns nil if the map leaves a scan to Pebble.
func (m *mapped) openIterator(span engine.Span) *Iterator {
	it := m.NewIterator(span)
	if it != nil && !it.Open() {
		m.must(it.Close())
		return nil
	}
	return it
}

func wholeCollection(key int) engine.Span {
	prefix := engine.CollectionOf(keyOf(key))
	return engine.Span{Start: prefix, End: engine.AppendPrefixEnd(nil, prefix)}
}

// writeCollection flushes a table that has a collection of several blocks, and whose range covers all other keys.
func (m *mapped) writeCollection(first int) {
	b := m.db.NewBatch()
	m.must(errors.Join(b.Set([]byte("a"), nil, nil), b.Set([]byte("z"), nil, nil)))
	for i := range collectionKeys {
		m.must(b.Set(keyOf(first+i), fmt.Appendf(nil, "%020d", i), nil))
	}
	m.apply(b)
	m.must(m.db.Flush())
}

func newWithCollections(t *testing.T) *mapped {
	t.Helper()
	m := newMapped(t, 0, noLimits)
	for first := 0; first < testKeys/2; first += collectionKeys {
		m.writeCollection(first)
	}
	m.openAll()
	return m
}

func TestScanReadsOnlyTheTableOfItsCollection(t *testing.T) {
	m := newWithCollections(t)
	for first := 0; first < testKeys/2; first += collectionKeys {
		before := m.reads.Load()
		found := len(m.walk(m.openIterator(wholeCollection(first)), forward, nil))
		reads := m.reads.Load() - before
		if found != collectionKeys || reads != 1 {
			t.Errorf("found %d keys with %d reads, want %d with 1", found, reads, collectionKeys)
		}
	}
}

// lookUp reads keys of one collection with a new reader, and returns how often that has read a file.
func (m *mapped) lookUp(keys ...int) int64 {
	m.t.Helper()
	r := &reader{cache: m.blocks}
	before := m.reads.Load()
	for _, key := range keys {
		_, state := r.begin(m.usable.Load(), keyOf(key)).get(keyOf(key), r)
		if state != memtable.Present {
			m.t.Fatalf("key %d has the state %d", key, state)
		}
	}
	return m.reads.Load() - before
}

func TestSecondLookupReadsTheWholeCollection(t *testing.T) {
	m := newWithCollections(t)
	if reads := m.lookUp(0, 49, 10, 40, 20, 30); reads != 2 {
		t.Errorf("%d reads, want 2", reads)
	}
	// After one such collection, the first lookup in the next one does.
	if reads := m.lookUp(50, 99, 100, 149, 120); reads != 3 {
		t.Errorf("%d reads for two collections, want 3", reads)
	}
}

func TestReaderKeepsFewTablesOfALargeCollection(t *testing.T) {
	m := newMapped(t, 0, noLimits)
	for i := range collectionKeys {
		b := m.db.NewBatch()
		m.must(b.Set(keyOf(i), []byte("v"), nil))
		m.apply(b)
		m.must(m.db.Flush())
	}
	m.openAll()
	r := &reader{cache: m.blocks}
	for i := range collectionKeys {
		_, state := r.begin(m.usable.Load(), keyOf(i)).get(keyOf(i), r)
		if state != memtable.Present || len(r.cursors) > 2*maxKeptCursors {
			t.Fatalf("key %d has the state %d, with %d cursors", i, state, len(r.cursors))
		}
	}
}

func TestBlocksAreCachedAtTheirSecondRead(t *testing.T) {
	m := newWithCollections(t)
	for i, want := range []int64{1, 1, 0} {
		if reads := m.lookUp(0); reads != want {
			t.Errorf("lookup %d: %d reads, want %d", i, reads, want)
		}
	}
}

func TestLongScansReadAhead(t *testing.T) {
	const keys, valueBytes = 1000, 300
	m := newMapped(t, 0, noLimits)
	span := wholeCollection(0)
	m.ingestTable(func(w *sstable.Writer) {
		for i := range keys {
			value := make([]byte, valueBytes)
			for at := range value {
				value[at] = byte(m.random.Uint32())
			}
			m.must(w.Set(fmt.Appendf(nil, "%s%04d", span.Start, i), value))
		}
	})
	m.openAll()
	for _, way := range []direction{forward, backward} {
		before := m.reads.Load()
		found := len(m.walk(m.openIterator(span), way, nil))
		reads := m.reads.Load() - before
		if want := int64(2 * keys * valueBytes / maxReadBytes); found != keys || reads > want {
			t.Errorf("direction %d: found %d keys with %d reads, want %d with at most %d", way, found, reads, keys, want)
		}
	}
}

func TestLargeBlocksAreLeftToPebble(t *testing.T) {
	m := newMapped(t, 0, noLimits)
	large := make([]byte, 2*maxBlockBytes)
	for i := range large {
		large[i] = byte(m.random.Uint32())
	}
	m.writeCollection(0)
	b := m.db.NewBatch()
	m.must(b.Set(keyOf(collectionKeys), large, nil))
	m.apply(b)
	m.writeCollection(2 * collectionKeys)
	m.openAll()

	_, state := m.Get(keyOf(collectionKeys), bytes.Clone)
	if state != memtable.Unknown || m.openIterator(wholeCollection(collectionKeys)) != nil {
		t.Errorf("the map reads the large block; the lookup has the state %d", state)
	}
	m.lookUp(0, 3*collectionKeys-1)
}
