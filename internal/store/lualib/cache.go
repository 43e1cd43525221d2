package lualib

import (
	"container/list"
	"sync" // allowed in this pure package because a cache never changes a result: equal sources give equal scripts
)

const (
	// DefaultCacheBytes is enough for the compiled forms of some hundred scripts of the usual size.
	DefaultCacheBytes = 64 << 20
	// entryBytes is about what an entry takes in addition to its source and its syntax tree.
	entryBytes = 512
)

// LimitCaches sets how much memory the process may keep for compiled scripts, and as much for compiled libraries. Call
// it before the first script is compiled.
func LimitCaches(bytes int) {
	scripts.limit(bytes)
	libraries.limit(bytes)
}

// cache holds compiled scripts or libraries by source, and evicts the least recently used. The newest entry stays even
// if it exceeds maxBytes alone, or each of its runs would compile it again.
type cache[T any] struct {
	mu              sync.Mutex
	bySource        map[string]*list.Element
	entries         list.List // of *cached[T], the most recently used first
	bytes, maxBytes int
}

type cached[T any] struct {
	source string
	value  T
	bytes  int
}

func (c *cache[T]) limit(bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.maxBytes = bytes
}

// get returns the compiled script or library for a source, if it is cached.
func (c *cache[T]) get(source []byte) (value T, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	element := c.bySource[string(source)]
	if element == nil {
		return value, false
	}
	c.entries.MoveToFront(element)
	return element.Value.(*cached[T]).value, true
}

// add adds a value that takes so many bytes of memory with its source.
func (c *cache[T]) add(source string, value T, bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bySource[source] != nil { // another goroutine has compiled it at the same time
		return
	}
	if c.bySource == nil {
		c.bySource = make(map[string]*list.Element)
	}
	entry := &cached[T]{source: source, value: value, bytes: bytes + entryBytes}
	c.bySource[source] = c.entries.PushFront(entry)
	c.bytes += entry.bytes
	for c.bytes > c.maxBytes && c.entries.Len() > 1 {
		oldest := c.entries.Remove(c.entries.Back()).(*cached[T])
		delete(c.bySource, oldest.source)
		c.bytes -= oldest.bytes
	}
}
