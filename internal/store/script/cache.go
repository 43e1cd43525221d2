package script

import "sync" // allowed in this pure package because a cache never changes a result: equal sources give equal scripts

// cache holds what was compiled lately, by source. New and reused entries go to newer. When newer is full (half of
// maxCacheBytes), it becomes older, and the entries that were in older are dropped.
type cache[T any] struct {
	mu           sync.Mutex
	newer, older map[string]cached[T]
	bytes        int // of newer
}

type cached[T any] struct {
	value T
	bytes int
}

// maxCacheBytes is enough for some hundred scripts of the usual size.
const maxCacheBytes = 64 << 20

// get returns the compiled script or library for a source, if it is cached. A hit in the older generation is copied to
// the newer one, so that entries in use survive when the older generation is dropped.
func (c *cache[T]) get(source []byte) (value T, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	entry, ok := c.newer[string(source)]
	if !ok {
		if entry, ok = c.older[string(source)]; ok {
			c.addLocked(string(source), entry)
		}
	}
	return entry.value, ok
}

// add adds an entry that takes so many bytes of memory.
func (c *cache[T]) add(source string, value T, bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addLocked(source, cached[T]{value, bytes})
}

func (c *cache[T]) addLocked(source string, entry cached[T]) {
	if c.newer == nil || c.bytes+entry.bytes > maxCacheBytes/2 {
		c.newer, c.older, c.bytes = make(map[string]cached[T]), c.newer, 0
	}
	c.newer[source] = entry
	c.bytes += entry.bytes
}
