package valuecache

import (
	"hash/crc32"
	"sync/atomic"

	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// segmentBytes is the usual budget of a segment, which has a lock of its own: a lock is then held for a few
	// milliseconds at most, while the segment's hash table grows. More and smaller segments would not stay in the
	// CPU caches. Only a small cache has them, down to leastSegmentBytes, so that it has manySegments locks.
	segmentBytes, leastSegmentBytes = 4 << 20, 1 << 20
	manySegments, maxSegments       = 64, 4096

	// maxShare limits one value to an eighth of a segment's budget, so that a few large values do not evict all others.
	maxShare = 8

	// sweptBytes is the size of the segments that Sweep handles at a time: that takes about a fifth of a millisecond.
	sweptBytes = 4 << 20

	// largestBytes is the size above which a value is not kept in any cache.
	largestBytes = 1 << 20
)

// Cache holds copies of values of one engine.
type Cache struct {
	segments  []segment
	deletions deletions
	budget    int // of each segment, while nothing is reserved
	reserved  atomic.Int64
	yields    atomic.Bool
	// maxEntryBytes is the size above which an entry is not kept.
	maxEntryBytes int
	// areas are those of the keys that were read through the cache. Changes of other keys are ignored.
	areas areas
}

// New returns an empty cache that grows up to the given number of bytes as values are added. The cache is divided into
// segments, each with its own lock and an equal share of the memory.
func New(bytes int64) *Cache {
	segments := max(bytes/segmentBytes, min(bytes/leastSegmentBytes, manySegments), 1)
	c := &Cache{segments: make([]segment, min(segments, maxSegments))}
	c.budget = min(int(bytes)/len(c.segments), maxBudget)
	c.maxEntryBytes = min(c.budget/maxShare, largestBytes)
	for i := range c.segments {
		c.segments[i].init(c.budget, &c.deletions)
	}
	return c
}

// Reserve lowers the cache's memory budget by bytes, but at most to a quarter, to leave that memory to another user
// such as the table map. It replaces any earlier reservation. Nothing is evicted at once: the cache shrinks as values
// are added.
func (c *Cache) Reserve(bytes int64) {
	c.reserved.Store(bytes)
	c.setBudgets()
}

// Yield empties the cache and limits it to a quarter of its budget, or with false ends that limit.
func (c *Cache) Yield(yields bool) {
	c.yields.Store(yields)
	c.setBudgets()
	if yields {
		c.Clear()
	}
}

func (c *Cache) setBudgets() {
	for i := range c.segments {
		s := &c.segments[i]
		s.mu.Lock()
		s.budget = c.budget / 4
		if !c.yields.Load() {
			s.budget = max(c.budget-int(c.reserved.Load())/len(c.segments), s.budget)
		}
		s.mu.Unlock()
	}
}

// Clear removes all values.
func (c *Cache) Clear() {
	for i := range c.segments {
		s := &c.segments[i]
		s.lock()
		s.clear()
		s.mu.Unlock()
	}
}

// Place is where the value of a key belongs in the cache, and the segment's version when Get did not find the key.
type Place struct {
	segment       *segment
	hash, version uint32
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// place returns the place of a key. The hash has no random seed, so that runs of the simulator are reproducible.
func (c *Cache) place(key []byte) Place {
	hash, n := crc32.Checksum(key, castagnoli), uint32(len(c.segments))
	return Place{segment: &c.segments[hash%n], hash: hash / n}
}

// Get returns the value of a key, which must not be changed. If the cache does not have it, value is nil, and the
// caller may read the engine and pass the result to Add with the place.
func (c *Cache) Get(key []byte) (value []byte, p Place) {
	c.areas.add(key)
	p = c.place(key)
	value, p.version = p.segment.get(p.hash, key)
	return value, p
}

// Add caches the value that the caller has read from the engine after a miss of Get, which returned p. The value is not
// cached if it is too large, or if the key may have changed since Get. Either way Add returns a copy of the value,
// which must not be changed.
func (c *Cache) Add(p Place, key, value []byte) []byte {
	if entryBytes(key, value) <= c.maxEntryBytes {
		if own := p.segment.add(p.hash, p.version, 0, key, value); own != nil {
			return own
		}
	}
	return append(make([]byte, 0, len(value)), value...)
}

// Peek is Get, but does not count as a read. After a miss, the caller may read the engine and pass the result to
// AddAhead with the place.
func (c *Cache) Peek(key []byte) (value []byte, p Place) {
	c.areas.add(key)
	p = c.place(key)
	value, p.version = p.segment.peek(p.hash, key)
	return value, p
}

// AddAhead is Add for a value that was read ahead of its use, and reports whether the value is cached. The first Get
// returns the value but counts as a miss, so that values that are read once do not displace those that are read often.
func (c *Cache) AddAhead(p Place, key, value []byte) bool {
	return entryBytes(key, value) <= c.maxEntryBytes && p.segment.add(p.hash, p.version, ahead, key, value) != nil
}

// Set informs the cache that the engine has a new value for a key. The cache keeps the value if the old one was read
// from it, or if expectReads is set.
func (c *Cache) Set(key, value []byte, expectReads bool) {
	keep := keepIfRead
	if entryBytes(key, value) > c.maxEntryBytes {
		keep = keepNot
	} else if expectReads {
		c.areas.add(key) // change ignores key ranges that are not marked as read through the cache
		keep = keepAlways
	}
	c.change(key, value, keep)
}

// Delete informs the cache that a key was deleted in the engine.
func (c *Cache) Delete(key []byte) { c.change(key, nil, keepNot) }

func (c *Cache) change(key, value []byte, keep keeping) {
	if c.areas.has(key) {
		p := c.place(key)
		p.segment.change(p.hash, key, value, keep)
	}
}

// DeleteRange informs the cache that keys in a span were changed or deleted in the engine. Sweep frees their memory.
func (c *Cache) DeleteRange(span engine.Span) {
	if c.areas.overlap(span) {
		c.deletions.add(span)
	}
}

// Stats says how full and how useful a cache is.
type Stats struct {
	Bytes        int64
	Hits, Misses uint64 // of Get
}

// Stats sums the statistics of all segments. It locks one segment at a time, so the result is not an atomic snapshot.
func (c *Cache) Stats() (all Stats) {
	for i := range c.segments {
		s := &c.segments[i]
		s.mu.Lock()
		all.Bytes += int64(s.chunksBytes + bucketBytes*len(s.buckets))
		all.Hits, all.Misses = all.Hits+s.hits, all.Misses+s.misses
		s.mu.Unlock()
	}
	return all
}

// Deletions returns how many spans were deleted.
func (c *Cache) Deletions() uint64 { return c.deletions.count.Load() }

// Sweep makes some segments catch up with range deletions, so that segments that nobody uses also free the memory of
// deleted keys. It does a bounded amount of work, and returns true if it should be called again.
func (c *Cache) Sweep() bool {
	swept := 0
	for i := range c.segments {
		s := &c.segments[i]
		if s.deleted.Load() == c.deletions.count.Load() {
			continue
		}
		if swept >= sweptBytes {
			return true
		}
		// Taking the lock is the work: lock removes the entries of the deleted spans.
		s.lock()
		s.mu.Unlock()
		swept += c.budget
	}
	return false
}

// Shrink frees the memory of replaced and deleted values in segments that hold little. A large cache has thousands of
// segments, so a few short-lived keys would otherwise leave many megabytes behind. It evicts nothing.
func (c *Cache) Shrink() {
	for i := range c.segments {
		c.segments[i].shrink()
	}
}
