package valuecache

import "github.com/katakv/katakv/internal/base/prefetch"

// Prefetch makes the next calls for up to [prefetch.Group] keys faster. It changes nothing and waits for no lock.
func (c *Cache) Prefetch(keys [][]byte) {
	places := make([]Place, 0, prefetch.Group)
	for _, key := range keys {
		if c.areas.has(key) {
			p := c.place(key)
			prefetch.At(&p.segment.mu)
			prefetch.At(&p.segment.chunks) // in the segment's next cache line
			places = append(places, p)
		}
	}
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

// prefetchEntry prefetches the entries that may have a hash.
func (s *segment) prefetchEntry(hash uint32) {
	tag := tagOf(hash)
	for _, p := range s.bucket(hash) {
		if p.has(tag) {
			prefetch.Bytes(s.at(p))
		}
	}
}
