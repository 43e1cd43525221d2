package spancache

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/google/btree"

	"github.com/katakv/katakv/internal/store/engine"
)

const (
	treeDegree = 16
	// scanShare is the part of the cache, as a divisor, that one scan may fill, so that it leaves the others their
	// data.
	scanShare = 8
)

// Cache holds the spans of Pebble's present records.
type Cache struct {
	maxBytes int
	current  atomic.Pointer[Spans]
}

// New returns an empty cache that takes up to about maxBytes.
func New(maxBytes int) *Cache {
	c := &Cache{maxBytes: maxBytes}
	c.Reset()
	return c
}

// Reset empties the cache. What is still added to earlier results of Current has no effect on later ones.
func (c *Cache) Reset() { c.current.Store(&Spans{maxBytes: c.maxBytes}) }

// Current returns the contents. Call it before reading Pebble to add to them, and after reading the memtables to use
// them.
func (c *Cache) Current() *Spans { return c.current.Load() }

// Spans are the contents of a cache between two resets.
type Spans struct {
	maxBytes int
	used     atomic.Bool // spares readers the lock while all data is in memory

	mu sync.RWMutex
	// young takes new runs. When it has half of maxBytes it replaces old, so a run stays for at least that many bytes
	// of later ones. The runs of one tree do not overlap. Either may be nil.
	young, old *btree.BTreeG[run]
	youngBytes int
}

// Get returns what Pebble has under a key, if known is true. The caller must not change the value.
func (s *Spans) Get(key []byte) (value []byte, present, known bool) {
	if !s.used.Load() {
		return nil, false, false
	}
	r, known := s.find(key, false)
	records := r.records[r.position(key):]
	if len(records) == 0 || !bytes.Equal(records[0].key, key) {
		return nil, false, known
	}
	return records[0].value, true, true
}

// AddPresent keeps a copy of one of Pebble's records.
func (s *Spans) AddPresent(key, value []byte) {
	r := newRecord(key, value)
	if r.bytes() <= s.maxBytes/scanShare {
		s.add(run{span: engine.Span{Start: r.key, End: engine.Successor(key)}, records: []record{r}}, r.bytes())
	}
}

// AddAbsent records that Pebble lacks a key.
func (s *Spans) AddAbsent(key []byte) {
	end := engine.Successor(key)
	s.add(run{span: engine.Span{Start: end[:len(key)], End: end}}, 0)
}

// find returns the run that contains a key, or with below the keys just before it.
func (s *Spans) find(key []byte, below bool) (found run, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	found, ok = findIn(s.young, key, below)
	if !ok {
		found, ok = findIn(s.old, key, below)
	}
	return found, ok
}

func findIn(tree *btree.BTreeG[run], key []byte, below bool) (found run, ok bool) {
	if tree == nil {
		return run{}, false
	}
	tree.DescendLessOrEqual(startingAt(key), func(r run) bool {
		if below && bytes.Equal(r.span.Start, key) {
			return true
		}
		order := bytes.Compare(key, r.span.End)
		ok = order < 0 || below && order == 0
		if ok {
			found = r
		}
		return false
	})
	return found, ok
}

// add inserts a run whose records take size bytes, and cuts back those that it overlaps.
func (s *Spans) add(r run, size int) {
	if bytes.Compare(r.span.Start, r.span.End) >= 0 {
		return
	}
	s.used.Store(true)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.young == nil || s.youngBytes >= s.maxBytes/2 {
		s.old, s.young, s.youngBytes = s.young, btree.NewG(treeDegree, startsBefore), 0
	}
	for _, other := range s.overlapping(r.span) {
		s.young.Delete(other)
		if startsBefore(other, r) {
			s.young.ReplaceOrInsert(other.part(other.span.Start, r.span.Start))
		}
		if bytes.Compare(r.span.End, other.span.End) < 0 {
			s.young.ReplaceOrInsert(other.part(r.span.End, other.span.End))
		}
	}
	s.young.ReplaceOrInsert(r)
	s.youngBytes += runBytes + len(r.span.Start) + len(r.span.End) + size
}

// overlapping returns the young runs that share keys with a span.
func (s *Spans) overlapping(span engine.Span) (runs []run) {
	from := startingAt(span.Start)
	first, found := findIn(s.young, span.Start, false)
	if found {
		from = first
	}
	s.young.AscendRange(from, startingAt(span.End), func(r run) bool {
		runs = append(runs, r)
		return true
	})
	return runs
}
