package subkeycache

import (
	"bytes"
	"container/list"
	"slices"
	"sort"

	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Pool is the memory that some caches share. When it is full, it evicts the least recently scanned pages. That also
// frees the pages of caches that were cleared or abandoned.
type Pool struct {
	maxBytes, bytes int
	// pages are sorted and disjoint. An empty page adjoins no other one, so a scan never passes a series of them.
	pages       map[collectionID][]pageRef
	recent      list.List // of all pages, the most recently scanned first
	generations uint64
	scratch     page // buffers for loads
	// last caches the latest lookup in pages, even a failed one: a command looks up the same collection many times.
	last struct {
		of    collectionID
		pages []pageRef
	}
}

// pageRef is a page in the list of its collection.
type pageRef struct {
	*page
	toOrder uint64 // orderOf(page.to)
}

func (m *Pool) pagesOf(of collectionID) []pageRef {
	if m.last.of != of {
		m.last.of, m.last.pages = of, m.pages[of]
	}
	return m.last.pages
}

func (m *Pool) setPages(of collectionID, pages []pageRef) {
	if m.last.of, m.last.pages = of, pages; len(pages) == 0 {
		delete(m.pages, of)
	} else {
		m.pages[of] = pages
	}
}

// collectionID names a collection in one generation of one cache.
type collectionID struct {
	generation uint64
	value      layout.ValueID
}

// MaxBytes is the size of the largest pool. It holds a set of over a million short members, and keeps the list of a
// collection's pages, which every load shifts, short.
const MaxBytes = 64 << 20

// NewPool returns a pool of a size, or of MaxBytes if that is less.
func NewPool(maxBytes int) *Pool {
	return &Pool{maxBytes: min(maxBytes, MaxBytes), pages: make(map[collectionID][]pageRef)}
}

// locate finds the cached page whose range [from, to) covers a subkey name, among the sorted pages of a collection.
// With below set, it finds the page that covers the names just below name, where a descending scan starts. If there is
// no such page, p is nil, and i is the index at which it would be inserted.
func locate(pages []pageRef, name []byte, below bool) (i int, p *page) {
	// Compare(a, name) >= beyond means a > name, or a >= name with below. So from < name <= to is the test with below.
	beyond := 1
	if below {
		beyond = 0
	}
	order := orderOf(name)
	i = sort.Search(len(pages), func(i int) bool {
		p := &pages[i]
		return p.toOrder > order || p.toOrder == order && bytes.Compare(p.to, name) >= beyond
	})
	if i == len(pages) || bytes.Compare(pages[i].from, name) >= beyond {
		return i, nil
	}
	return i, pages[i].page
}

// add inserts a page, which is already in recent, at an index of its collection.
func (m *Pool) add(i int, p *page) {
	m.setPages(p.of, slices.Insert(m.pagesOf(p.of), i, pageRef{p, orderOf(p.to)}))
	m.charge(p)
}

// remove evicts a page from the subkey cache: from its collection's list, from the LRU list, and from the count of used
// bytes.
func (m *Pool) remove(p *page) {
	pages := m.pagesOf(p.of)
	i, _ := locate(pages, p.from, false)
	if pages = slices.Delete(pages, i, i+1); len(pages) < cap(pages)/4 { // free spare capacity: m.bytes omits it
		pages = slices.Clone(pages)
	}
	m.setPages(p.of, pages)
	m.recent.Remove(p.use)
	m.bytes -= p.charged
}

// mergeEmpty merges a collection's i-th cached page into an adjoining page, if the i-th page is empty. The neighbour
// takes over its range, so the cache still knows that the range has no subkeys. Without this, each scan of a queue
// would pass all pages that earlier pops have emptied. An index out of range is ignored.
func (m *Pool) mergeEmpty(of collectionID, i int) {
	pages := m.pagesOf(of)
	if i < 0 || i >= len(pages) || len(pages[i].cells) > 0 {
		return
	}
	if p := pages[i].page; i > 0 && bytes.Equal(pages[i-1].to, p.from) {
		m.remove(p)
		lower := &m.pagesOf(of)[i-1]
		lower.to, lower.toOrder = p.to, orderOf(p.to)
		m.charge(lower.page)
	} else if i+1 < len(pages) && bytes.Equal(pages[i+1].from, p.to) {
		upper := pages[i+1].page
		m.remove(p)
		upper.from = p.from
		m.charge(upper)
	}
}

// charge accounts for the present size of a page.
func (m *Pool) charge(p *page) {
	size := pageOverhead + cap(p.from) + cap(p.to) + cap(p.data) + cellBytes*cap(p.cells)
	m.bytes, p.charged = m.bytes+size-p.charged, size
}

func (m *Pool) evict() {
	for m.bytes > m.maxBytes {
		m.remove(m.recent.Back().Value.(*page))
	}
}
