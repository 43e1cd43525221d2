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

	// bucketPlaces is the number of entries that a bucket can hold: it then fills one cache line of the processor. The
	// number of buckets doubles once they hold usualEntries on average. A full bucket drops an entry, which then
	// happens to one in 4,000.
	bucketPlaces, usualEntries, bucketBytes = 16, 7, 64
)

// segment is a part of the cache with its own lock and memory budget. It appends entries to its newest chunk, and drops
// its oldest chunk for a new one.
type segment struct {
	mu sync.Mutex
	// deletions are those of the cache, and deleted is how many of them the segment has followed.
	deletions *deletions
	deleted   atomic.Uint64
	// version counts the changes of all keys that belong to the segment, whether it holds them or not.
	version uint32
	// buckets is the hash table; entries is the number of entries in it.
	buckets []bucket
	entries int
	// chunks is a ring with capacity for as many as the budget allows.
	chunks         []chunk
	oldest, newest int
	// chunksBytes is the size of all chunks, removedBytes that of the removed entries in them.
	chunksBytes, removedBytes, budget int
	// hits and misses count calls of get.
	hits, misses uint64
}

// bucket has the places of entries whose hashes begin alike, in any order.
type bucket [bucketPlaces]place

// place is where an entry begins, as a position in the ring of chunks, below some bits of the hash. They spare a look
// at most other entries of the bucket. 0 is no place.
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
	s.deletions, s.budget = d, budget
	s.buckets, s.chunks = make([]bucket, 1), make([]chunk, budget/chunkBytes+2)
}

// lock locks the segment and removes entries that belong to deleted spans.
func (s *segment) lock() {
	s.mu.Lock()
	if s.deleted.Load() == s.deletions.count.Load() {
		return
	}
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

// find returns where the hash table has the place of a key's entry, or nil.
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

// get returns the value of a key, or nil and the version.
func (s *segment) get(hash uint32, key []byte) (value []byte, version uint32) {
	s.lock()
	defer s.mu.Unlock()
	p := s.find(hash, key)
	if p == nil {
		s.misses++
		return nil, s.version
	}
	e := s.at(*p)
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

// lacks is get without an effect on the entry or the counts.
func (s *segment) lacks(hash uint32, key []byte) (lacks bool, version uint32) {
	s.lock()
	defer s.mu.Unlock()
	return s.find(hash, key) == nil, s.version
}

// add keeps a value with some flags and returns the copy, or nil if a key of the segment has changed since version.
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

// change handles a new value of a key, or its deletion.
func (s *segment) change(hash uint32, key, value []byte, keep keeping) {
	s.lock()
	defer s.mu.Unlock()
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

// put adds an entry for a key that has none.
func (s *segment) put(hash uint32, key, value []byte) entry {
	n := entryBytes(key, value)
	if c := s.chunks[s.newest]; len(c) >= chunkBytes || len(c)+n > cap(c) {
		if needed := len(c) - s.removedBytes + n; s.oldest == s.newest && 2*needed <= chunkBytes {
			s.replaceOnlyChunk(max(2*needed, firstBytes))
		} else {
			s.addChunk(n)
		}
	}
	return s.append(hash, key, value)
}

// replaceOnlyChunk moves the entries of the only chunk to a new one, without those that were removed.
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

// append adds an entry to the newest chunk, which must have capacity for it.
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

// addChunk makes a new chunk with capacity for an entry of n bytes, and drops the oldest ones: as many as the budget
// demands, and one if removed entries take more than half of the memory.
func (s *segment) addChunk(n int) {
	if s.chunksBytes > 0 {
		s.newest = (s.newest + 1) % len(s.chunks)
	}
	size := chunkBytes
	if n > chunkBytes {
		size = n + chunkBytes/4
	} else if n > freshBytes {
		size = (chunkBytes + n - 1) / n * n // no waste if all have this size
	}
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

// dropOldest drops the oldest chunk. Entries that were read since they were added, or all if keepAll is set, move to
// the newest chunk, until that has so many bytes.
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
	s.removedBytes -= len(c)
	s.chunks[s.oldest] = nil
	s.oldest = (s.oldest + 1) % len(s.chunks)
}
