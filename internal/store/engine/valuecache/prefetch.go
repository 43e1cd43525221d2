package valuecache

import "github.com/katakv/katakv/internal/base/prefetch"

// Prefetch loads the memory that lookups of up to [prefetch.Group] keys will touch into the CPU cache. It changes
// nothing and waits for no lock.
func (c *Cache) Prefetch(keys [][]byte) {
	places := make([]Place, 0, prefetch.Group)
	for _, key := range keys {
		if c.areas.has(key) { // else nothing in the key's range was ever read through the cache
			p := c.place(key)
			prefetch.At(&p.segment.mu)
			prefetch.At(&p.segment.chunks) // in the segment's next cache line
			places = append(places, p)
		}
	}
	// Each step needs the memory that the step before has prefetched. Doing one step for all keys before the next lets
	// their CPU cache misses overlap.
	for _, step := range []func(*segment, uint32){(*segment).prefetchBucket, (*segment).prefetchEntry} {
		for _, p := range places {
			if p.segment.mu.TryLock() {
				step(p.segment, p.hash)
				p.segment.mu.Unlock()
			}
		}
	}
}

// prefetchBucket also prefetches the ring at the newest chunk, which in a small segment is the only one.
func (s *segment) prefetchBucket(hash uint32) {
	prefetch.At(s.bucket(hash))
	prefetch.At(&s.chunks[s.newest])
}

// prefetchEntry loads the entries whose tag matches a hash into the CPU cache. The caller holds the segment's lock.
func (s *segment) prefetchEntry(hash uint32) {
	tag := tagOf(hash)
	for _, p := range s.bucket(hash) {
		if p.has(tag) {
			prefetch.Bytes(s.at(p))
		}
	}
}
