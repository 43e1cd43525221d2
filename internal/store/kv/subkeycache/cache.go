package subkeycache

import (
	"slices"

	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Cache holds subkeys as one evaluator sees them, including its unapplied writes. A nil Cache holds nothing.
type Cache struct {
	pool       *Pool
	generation uint64
	credit     int // see loadCost
}

// NewCache returns an empty cache, or nil if the pool is nil.
func (m *Pool) NewCache() *Cache {
	if m == nil {
		return nil
	}
	c := &Cache{pool: m}
	c.Clear()
	return c
}

// Clear empties the cache in constant time, by giving it a new generation. The pages of the old one become unreachable,
// and the pool evicts them eventually.
func (c *Cache) Clear() {
	if c != nil {
		c.pool.generations++
		c.generation = c.pool.generations
	}
}

func (c *Cache) pagesOf(of layout.ValueID) []pageRef {
	if c == nil {
		return nil
	}
	return c.pool.pagesOf(collectionID{c.generation, of})
}

// Get looks up a subkey of a collection in the leader's cache, and returns a copy of its value. A cached page holds all
// subkeys of its range, so it also proves absence. known is false if no page covers the name: the caller must then read
// the engine.
func (c *Cache) Get(of layout.ValueID, name []byte) (value []byte, found, known bool) {
	_, p := locate(c.pagesOf(of), name, false)
	if p == nil {
		return nil, false, false
	}
	i, found := p.search(name)
	if found {
		_, value = p.subkey(i)
	}
	return slices.Clone(value), found, true
}

// Last returns the last subkey of a collection whose name lies in [from, to), if the leader's cache has it. The slices
// are valid until the next call. It looks only in the page that covers the names just below to. So false does not mean
// that there is no such subkey: the caller must then scan.
func (c *Cache) Last(of layout.ValueID, from, to []byte) (name, value []byte, found bool) {
	_, p := locate(c.pagesOf(of), to, true)
	if p == nil {
		return nil, nil, false
	}
	i, _ := p.search(to)
	if i == 0 {
		return nil, nil, false
	}
	c.pool.recent.MoveToFront(p.use)
	// Hits earn the credit that page loads spend, see loadCost.
	c.credit = min(c.credit+hitCredit, maxCredit)
	name, value = p.subkey(i - 1)
	return name, value, !less(name, from)
}

// Write must be called with each write. A deleted range of subkeys must lie within one collection.
func (c *Cache) Write(w *layout.Write) {
	if i, p, name := c.affected(w); p != nil {
		c.update(i, p, name, w.Value, w.Effect == layout.EffectPut)
	}
}

// Undo must be called with each write that was rolled back. read returns what an engine key holds after the rollback.
// An undo log would not do: a page may have been loaded after the write.
func (c *Cache) Undo(w *layout.Write, read func(key []byte) (value []byte, present bool)) {
	if i, p, name := c.affected(w); p != nil {
		value, present := read(w.Key)
		c.update(i, p, name, value, present)
	}
}

// affected returns the cached page that covers the subkey of a write, with its index among the collection's pages and
// the subkey's name. p is nil if there is no page to update. For a range deletion it evicts all pages of the collection
// instead, so p is nil then too.
func (c *Cache) affected(w *layout.Write) (i int, p *page, name []byte) {
	if c == nil || !layout.IsSubkey(w.Key) {
		return 0, nil, nil
	}
	of, name := layout.SplitSubkey(w.Key)
	pages := c.pagesOf(of)
	for ; w.Effect == layout.EffectDeleteRange && len(pages) > 0; pages = c.pagesOf(of) {
		c.pool.remove(pages[len(pages)-1].page)
	}
	i, p = locate(pages, name, false)
	return i, p, name
}

// update applies the write of a subkey, or its deletion if present is false, to the cached page p. i is the index of p
// among its collection's pages. A page that grows too large is split, and an empty one is merged into a neighbour.
func (c *Cache) update(i int, p *page, name, value []byte, present bool) {
	m := c.pool
	switch {
	case !present:
		if at, found := p.search(name); found {
			p.remove(at)
			m.mergeEmpty(p.of, i)
		}
	case len(name)+len(value) > maxSubkeyBytes:
		// The subkey is too large to cache. A page must hold all subkeys of its range, so the whole page is dropped.
		m.remove(p)
	default:
		if p.set(name, value); len(p.cells) > maxPageSubkeys || p.live > maxPageBytes {
			upper := p.split()
			m.pagesOf(p.of)[i].toOrder = orderOf(p.to)
			upper.use = m.recent.InsertAfter(upper, p.use)
			m.add(i+1, upper)
		}
		m.charge(p)
	}
	m.evict()
}
