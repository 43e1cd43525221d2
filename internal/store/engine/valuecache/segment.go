package valuecache

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// chunkBytes is the size of a chunk, unless it holds large entries. A segment with few entries has one
	// chunk of twice their size, firstBytes at least, so that a cache that holds little takes little memory.
	chunkBytes, firstBytes = 32 << 10, 2 << 10

	// freshBytes is how much of a new chunk at least is not filled with entries of dropped ones.
	freshBytes = chunkBytes / 16

	// bucketPlaces is the number of entries that a bucket can hold: it then fills one CPU cache line. The
	// number of buckets doubles once they hold usualEntries on average. A full bucket drops an entry, which then
	// happens to one in 4,000.
	bucketPlaces, usualEntries, bucketBytes = 16, 7, 64
)

// segment is a part of the cache with its own lock and memory budget. It appends entries to its newest chunk, and drops
// its oldest chunk for a new one.
type segment struct {
	mu sync.Mutex
	// deletions are those of the cache, and deleted is how many of them the segment has applied.
	deletions *deletions
	deleted   atomic.Uint64
	// version counts the changes of all keys that belong to the segment, whether it holds them or not.
	version uint32
	// buckets is the hash table; entries is the number of entries in it.
	buckets []bucket
	entries int
	// chunks is a ring with capacity for as many as the budget allows, ringChunks. Until the segment needs a second
	// chunk, the ring has only one element: full rings would take megabytes in a large, empty cache.
	chunks                     []chunk
	oldest, newest, ringChunks int
	// chunksBytes is the size of all chunks, removedBytes that of the removed entries in them.
	chunksBytes, removedBytes, budget int
	// hits and misses count calls of get.
	hits, misses uint64
}

// bucket has the places of entries whose hashes begin alike, in any order.
type bucket [bucketPlaces]place

// place is a reference to an entry in the hash table. Its low bits are the entry's position in the ring of chunks. Its
// high bits are a tag derived from the hash, with which a lookup skips most other entries of the bucket. 0 is an empty
// slot.
type place uint32

const (
	placesInChunk = chunkBytes / alignBytes
	positionBits  = 24

	// maxBudget is what positions reach, with headroom for the newest chunk and a part of one.
	maxBudget = (1<<positionBits/placesInChunk - 3) * chunkBytes
)

// placeOf returns the place of an entry by the position of its chunk and its offset there.
func placeOf(hash uint32, chunk, at int) place {
	return tagOf(hash) | place(chunk*placesInChunk+at/alignBytes+1)
}

// tagOf returns the bits of a hash in a place. They depend on all bits, unlike the number of the bucket.
func tagOf(hash uint32) place { return place(hash*0x9E3779B1) >> positionBits << positionBits }

// has reports whether p is the place of an entry with a tag.
func (p place) has(tag place) bool { return p>>positionBits<<positionBits == tag && p != 0 }

func (s *segment) init(budget int, d *deletions) {
	s.deletions, s.budget, s.ringChunks = d, budget, budget/chunkBytes+2
	s.buckets, s.chunks = make([]bucket, 1), make([]chunk, 1)
}

// lock locks the segment, and applies the range deletions that the cache has recorded since the segment was last used.
// So no caller sees a deleted key. If too many deletions were missed to know them all, it drops all entries.
func (s *segment) lock() {
	s.mu.Lock()
	if s.deleted.Load() == s.deletions.count.Load() {
		return
	}
	// A reader may have fetched a value from the engine before the deletion. The new version makes its add fail.
	s.version++
	spans, count, ok := s.deletions.since(s.deleted.Load())
	s.deleted.Store(count)
	if ok {
		s.removeSpans(spans)
	}
	if !ok || s.entries == 0 {
		s.clear()
	}
}

// removeSpans removes the entries whose keys lie in deleted spans. The hash table has no key order, so it checks every
// entry.
func (s *segment) removeSpans(spans []engine.Span) {
	for i := range s.buckets {
		for j, p := range s.buckets[i] {
			if p == 0 {
				continue
			}
			key := s.at(p).key()
			if slices.ContainsFunc(spans, func(span engine.Span) bool { return span.Contains(key) }) {
				s.remove(&s.buckets[i][j])
			}
		}
	}
}

// clear removes all entries.
func (s *segment) clear() {
	if s.chunksBytes == 0 {
		return
	}
	clear(s.chunks)
	s.buckets, s.entries, s.oldest, s.newest, s.chunksBytes, s.removedBytes = make([]bucket, 1), 0, 0, 0, 0, 0
}

func (s *segment) at(p place) entry {
	position := p%(1<<positionBits) - 1
	return entry(s.chunks[position/placesInChunk][position%placesInChunk*alignBytes:])
}

func (s *segment) bucket(hash uint32) *bucket { return &s.buckets[int(hash)&(len(s.buckets)-1)] }

// find returns the slot of the hash table that refers to a key's entry, or nil. It compares tags first, so that it
// rarely touches the memory of other entries.
func (s *segment) find(hash uint32, key []byte) *place {
	b, tag := s.bucket(hash), tagOf(hash)
	for i, p := range b {
		if !p.has(tag) {
			continue
		}
		if e := s.at(p); e.hash() == hash && string(e.key()) == string(key) {
			return &b[i]
		}
	}
	return nil
}

// get returns the cached value of a key, or nil, and the segment's version to pass to add after a miss. A hit marks the
// entry, so that it can survive the eviction of its chunk.
func (s *segment) get(hash uint32, key []byte) (value []byte, version uint32) {
	s.lock()
	defer s.mu.Unlock()
	p := s.find(hash, key)
	if p == nil {
		s.misses++
		return nil, s.version
	}
	e := s.at(*p)
	// The first read of a value that was read ahead counts as the miss that loaded it. It must not mark the entry, or
	// values that are read only once would survive eviction.
	if e.is(ahead) {
		s.misses++
		e.unset(ahead)
		return e.value(), s.version
	}
	s.hits++
	if !e.is(marked) {
		e.set(marked)
	}
	return e.value(), s.version
}

// peek is get without an effect on the entry or the counts.
func (s *segment) peek(hash uint32, key []byte) (value []byte, version uint32) {
	s.lock()
	defer s.mu.Unlock()
	p := s.find(hash, key)
	if p == nil {
		return nil, s.version
	}
	return s.at(*p).value(), s.version
}

// add caches a value that a reader has fetched from the engine after a miss, sets flags on the entry, and returns the
// cached copy. version is that of the miss. If any key of the segment has changed since, the value may be stale: add
// then caches nothing and returns nil.
func (s *segment) add(hash, version, flags uint32, key, value []byte) []byte {
	s.lock()
	defer s.mu.Unlock()
	if s.version != version {
		return nil
	}
	if p := s.find(hash, key); p != nil {
		return s.at(*p).value() // another reader has added it
	}
	e := s.put(hash, key, value)
	e.set(flags)
	return e.value()
}

// keeping says when a new value is kept.
type keeping uint8

const (
	keepNot    keeping = iota // also for a key that was deleted
	keepIfRead                // if the old value was read from the cache: it was worth its memory
	keepAlways
)

// change handles a write or deletion of a key in the engine. It removes the old entry, and caches the new value as keep
// says.
func (s *segment) change(hash uint32, key, value []byte, keep keeping) {
	s.lock()
	defer s.mu.Unlock()
	// Even if the key is not cached, a concurrent reader may be about to add its old value.
	s.version++
	if p := s.find(hash, key); p != nil {
		if old := s.remove(p); keep == keepIfRead && old.is(marked) {
			keep = keepAlways
		}
	}
	if keep == keepAlways {
		s.put(hash, key, value)
	}
}

// put adds an entry for a key that has none, and first makes room if the newest chunk is full. A segment with little
// live data compacts its only chunk, so that it stays small. Any other gets a new chunk, which may evict old ones.
func (s *segment) put(hash uint32, key, value []byte) entry {
	n := entryBytes(key, value)
	// A chunk may be larger than chunkBytes, but a place cannot refer to an entry that begins beyond that offset.
	if c := s.chunks[s.newest]; len(c) >= chunkBytes || len(c)+n > cap(c) {
		if needed := len(c) - s.removedBytes + n; s.oldest == s.newest && 2*needed <= chunkBytes {
			s.replaceOnlyChunk(max(2*needed, firstBytes))
		} else {
			s.addChunk(n)
		}
	}
	return s.append(hash, key, value)
}

// shrink frees the unused memory of a segment that has one chunk, if that is at most half full of live entries.
func (s *segment) shrink() {
	s.lock()
	defer s.mu.Unlock()
	live := len(s.chunks[s.newest]) - s.removedBytes
	if s.entries == 0 {
		s.clear()
	} else if s.oldest == s.newest && 2*live <= s.chunksBytes {
		s.replaceOnlyChunk(live)
	}
}

// replaceOnlyChunk compacts the segment's only chunk: it copies the live entries to a new chunk of the given size, and
// updates their positions in the hash table. The old chunk is not reused, because readers may still hold its values.
func (s *segment) replaceOnlyChunk(size int) {
	old, c := s.chunks[s.newest], make(chunk, 0, size)
	for at := 0; at < len(old); {
		e := entry(old[at:])
		if !e.is(removed) {
			b := s.bucket(e.hash())
			b[b.index(placeOf(e.hash(), s.newest, at))] = placeOf(e.hash(), s.newest, len(c))
			c = append(c, e[:e.bytes()]...)
		}
		at += e.bytes()
	}
	s.chunks[s.newest], s.chunksBytes, s.removedBytes = c, size, 0
}

// append adds an entry to the newest chunk, which must have capacity for it, and to the hash table. Buckets have no
// overflow chain: if the entry's bucket is full, an arbitrary entry of that bucket is evicted.
func (s *segment) append(hash uint32, key, value []byte) entry {
	if s.entries >= usualEntries*len(s.buckets) {
		s.doubleBuckets()
	}
	p := placeOf(hash, s.newest, s.chunks[s.newest].append(hash, key, value))
	b := s.bucket(hash)
	free := b.index(0)
	if free < 0 {
		free = int(hash>>positionBits) % bucketPlaces // as good as any
		s.remove(&b[free])
	}
	b[free] = p
	s.entries++
	return s.at(p)
}

// index returns the index of a place, or -1.
func (b *bucket) index(p place) int { return slices.Index(b[:], p) }

// doubleBuckets rehashes the entries into twice as many buckets. Each new bucket receives entries of only one old
// bucket, so it always has a free slot.
func (s *segment) doubleBuckets() {
	old := s.buckets
	s.buckets = make([]bucket, 2*len(old))
	for i := range old {
		for _, p := range old[i] {
			if p != 0 {
				b := s.bucket(s.at(p).hash())
				b[b.index(0)] = p
			}
		}
	}
}

// remove takes an entry out of the hash table. Its memory stays in use until the chunk is dropped.
func (s *segment) remove(p *place) entry {
	e := s.at(*p)
	*p = 0
	e.set(removed)
	s.entries--
	s.removedBytes += e.bytes()
	return e
}

// addChunk starts a new chunk with capacity for an entry of n bytes, and evicts the oldest chunks until the segment is
// within its budget. If removed entries take more than half of the memory, it also compacts the oldest chunk into the
// new one.
func (s *segment) addChunk(n int) {
	if s.chunksBytes > 0 {
		s.chunks = append(s.chunks, make([]chunk, s.ringChunks-len(s.chunks))...)
		s.newest = (s.newest + 1) % len(s.chunks)
	}
	size := chunkBytes
	if n > chunkBytes {
		size = n + chunkBytes/4
	} else if n > freshBytes {
		size = (chunkBytes + n - 1) / n * n // no waste if all have this size
	}
	// Entries that move over from dropped chunks must leave room for the new entry.
	full := size - max(n, freshBytes)
	s.chunks[s.newest] = make(chunk, 0, size)
	s.chunksBytes += size
	if s.removedBytes > s.chunksBytes/2 {
		s.dropOldest(true, full)
	}
	for s.oldest != s.newest && s.chunksBytes+bucketBytes*len(s.buckets) > s.budget {
		s.dropOldest(false, full)
	}
}

// dropOldest evicts the oldest chunk. Entries that were read since they were added get a second chance: they are copied
// to the newest chunk, unmarked, as long as that stays within fullBytes. With keepAll, all live entries get that
// chance.
func (s *segment) dropOldest(keepAll bool, fullBytes int) {
	c := s.chunks[s.oldest]
	for at := 0; at < len(c); {
		e := entry(c[at:])
		if !e.is(removed) {
			b := s.bucket(e.hash())
			s.remove(&b[b.index(placeOf(e.hash(), s.oldest, at))])
			if (keepAll || e.is(marked)) && len(s.chunks[s.newest])+e.bytes() <= fullBytes {
				s.append(e.hash(), e.key(), e.value())
			}
		}
		at += e.bytes()
	}
	s.chunksBytes -= cap(c)
	// By now every entry of the chunk has been counted as removed.
	s.removedBytes -= len(c)
	s.chunks[s.oldest] = nil
	s.oldest = (s.oldest + 1) % len(s.chunks)
}
