package subkeycache

import (
	"bytes"
	"errors"
	"math"
	"slices"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

const (
	// A load reads up to loadSubkeys or loadBytes on each side of the name that a scan has missed.
	loadSubkeys, loadBytes = 96, 12 << 10
	// A load takes as long as several plain scans, and is wasted if the working set exceeds the pool. So scans earn
	// credit, more for a hit than for a miss, and loads spend it. maxCredit bounds what one long scan can evict.
	missCredit, hitCredit, loadCost, maxCredit = 1, 4, 24, 32 * 24
)

// Range is a scan of the subkeys whose names lie in [From, To). A nil To means no upper bound.
type Range struct {
	From, To []byte
	Down     bool
	// Tight forbids reading outside the range. Otherwise a load may include all names that have the same first byte as
	// a bound, such as one level of a tree of counts.
	Tight bool
}

func (r Range) start() []byte {
	if r.Down {
		return r.To
	}
	return r.From
}

// Visitor receives a subkey, which is valid during the call, and returns whether the scan continues. It may use the
// cache, but must not write to the scanned collection.
type Visitor = func(name, value []byte) bool

// Source scans a collection without the cache.
type Source func(Range, Visitor) error

// Scan visits the subkeys of a collection in a range, with the same result as source, which reads without the cache. It
// serves them from cached pages as far as it can, and continues with source at the first gap. It loads a missing page
// only if the cache has enough credit, which scans earn and loads spend. So a working set that exceeds the pool does
// not cause a load for every scan. Unbounded ranges bypass the cache.
func (c *Cache) Scan(of layout.ValueID, r Range, source Source, visit Visitor) error {
	if c == nil || len(r.From) == 0 || r.To == nil {
		return source(r, visit)
	}
	for less(r.From, r.To) {
		i, p := locate(c.pagesOf(of), r.start(), r.Down)
		if p == nil && c.credit >= loadCost && len(r.From)+len(r.To) <= maxSubkeyBytes {
			err := c.load(of, i, r, source)
			if err != nil && !errors.Is(err, engine.ErrNotCached) { // the scan itself needs less
				return err
			}
			_, p = locate(c.pagesOf(of), r.start(), r.Down)
		}
		if p == nil {
			c.credit = min(c.credit+missCredit, maxCredit)
			return source(r, visit)
		}
		c.pool.recent.MoveToFront(p.use)
		if !p.scan(r, visit) {
			break
		}
		if r.Down {
			r.To = p.from
		} else {
			r.From = p.to
		}
	}
	c.credit = min(c.credit+hitCredit, maxCredit)
	return nil
}

// load fills a gap in the cache after a scan has missed. It reads subkeys on both sides of the start of r from source,
// and inserts them as the collection's i-th page. The page's range covers only names for which it has all subkeys. If
// that range is empty, nothing is inserted.
func (c *Cache) load(of layout.ValueID, i int, r Range, source Source) error {
	m, pages, from, to := c.pool, c.pagesOf(of), r.From, r.To
	// Read beyond r, for later scans, but stay among the names with the same first byte, such as one level of a tree.
	if !r.Tight {
		if from = from[:1]; len(to) > 1 && to[0] < math.MaxUint8 {
			to = []byte{to[0] + 1}
		}
	}
	// Pages must not overlap.
	if i > 0 && less(from, pages[i-1].to) {
		from = pages[i-1].to
	}
	if i < len(pages) && less(pages[i].from, to) {
		to = pages[i].from
	}
	c.credit -= loadCost
	m.scratch = page{cells: m.scratch.cells[:0], data: m.scratch.data[:0]}
	from, err := c.read(Range{From: from, To: r.start(), Down: true}, from, source)
	if err != nil {
		return err
	}
	slices.Reverse(m.scratch.cells)
	if to, err = c.read(Range{From: r.start(), To: to}, to, source); err != nil || !less(from, to) {
		return err
	}
	p := &page{
		of: collectionID{c.generation, of}, from: bytes.Clone(from), to: bytes.Clone(to),
		cells: slices.Clone(m.scratch.cells), data: m.scratch.data,
	}
	p.compact(0)
	p.use = m.recent.PushFront(p)
	m.add(i, p)
	// An empty page must not adjoin another one. The order is descending, because a merge shifts the later indexes.
	for at := i + 1; at >= i-1; at-- {
		m.mergeEmpty(p.of, at)
	}
	m.evict()
	return nil
}

// read collects one side of a page that is being loaded: it appends the first subkeys of r, in the direction of r, to
// the pool's scratch page. It stops at the limits of a load, or at a subkey that is too large to cache. It returns the
// bound up to which the scratch page has all subkeys, which is end unless it has stopped early.
func (c *Cache) read(r Range, end []byte, source Source) (bound []byte, err error) {
	p := &c.pool.scratch
	cells, live, complete := len(p.cells), p.live, true
	err = source(r, func(name, value []byte) bool {
		size := len(name) + len(value)
		c.credit = max(c.credit-size/maxSubkeyBytes, -maxCredit) // a large subkey was read in vain
		if complete = size <= maxSubkeyBytes && len(p.cells)-cells < loadSubkeys && p.live-live < loadBytes; complete {
			p.insert(len(p.cells), name, value)
		}
		return complete
	})
	switch {
	case complete:
		return end, err
	case len(p.cells) == cells:
		return r.start(), err
	}
	// An upper bound is exclusive, so it is the next possible name after the last subkey.
	if bound, _ = p.subkey(len(p.cells) - 1); !r.Down {
		bound = append(bound, 0)
	}
	return bound, err
}
