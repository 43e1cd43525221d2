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

// Clear forgets everything.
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

// Get returns a copy of a subkey's value. known reports whether the cache can tell if the subkey exists.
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

// Last returns the last subkey whose name lies in [from, to), valid until the next call. It returns false if that is
// not in the page below to: the caller must scan then.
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

// affected returns the page that a write changes, if any. For a range deletion it drops the collection instead.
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

// update sets or deletes a subkey in the page at an index.
func (c *Cache) update(i int, p *page, name, value []byte, present bool) {
	m := c.pool
	switch {
	case !present:
		if at, found := p.search(name); found {
			p.remove(at)
			m.absorb(p.of, i)
		}
	case len(name)+len(value) > maxSubkeyBytes:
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
