package memtable

import (
	"hash/maphash"

	"github.com/katakv/katakv/internal/base/prefetch"
)

// firstBuckets is the size of a new index.
const firstBuckets = 8

var seed = maphash.MakeSeed()

// hashOf returns the hash of a key. It differs between processes, so no order may depend on it.
func hashOf(key []byte) uint32 { return uint32(maphash.Bytes(seed, key)) }

// cellIndex is a hash table with linear probing that finds a partition's cells by key. It replaces Go's map so that a
// commit can prefetch the buckets of its keys.
type cellIndex struct {
	buckets []bucket // a power of two; at least a quarter of them is free
	used    int
}

// bucket is a bucket of the hash table. It is free if it has no cell.
type bucket struct {
	hash uint32
	cell *cell
}

func newCellIndex() cellIndex { return cellIndex{buckets: make([]bucket, firstBuckets)} }

// wrap reduces a hash or a position modulo the number of buckets.
func (x *cellIndex) wrap(i uint32) uint32 { return i & uint32(len(x.buckets)-1) }

// search returns the position of the bucket with a key's cell, or else of the free bucket where the cell belongs. The
// linear probing ends because the table is never full.
func (x *cellIndex) search(key []byte, hash uint32) uint32 {
	for i := x.wrap(hash); ; i = x.wrap(i + 1) {
		if p := &x.buckets[i]; p.cell == nil || p.hash == hash && p.cell.hasKey(key) {
			return i
		}
	}
}

// find returns the cell of a key, or nil.
func (x *cellIndex) find(key []byte, hash uint32) *cell { return x.buckets[x.search(key, hash)].cell }

// put adds a cell (a memtable's record of a key) to the hash table, or replaces the one with the same key. The table
// doubles when it is more than three quarters full, which keeps probe sequences short.
func (x *cellIndex) put(hash uint32, c *cell) {
	p := &x.buckets[x.search(c.key(), hash)]
	if p.cell == nil {
		x.used++
	}
	*p = bucket{hash, c}
	if x.used > len(x.buckets)/4*3 {
		x.double()
	}
}

// double doubles the hash table and reinserts all cells by linear probing. It uses the stored hashes, and need not
// compare keys because they are all distinct.
func (x *cellIndex) double() {
	old := x.buckets
	x.buckets = make([]bucket, 2*len(old))
	for _, p := range old {
		if p.cell == nil {
			continue
		}
		i := x.wrap(p.hash)
		for x.buckets[i].cell != nil {
			i = x.wrap(i + 1)
		}
		x.buckets[i] = p
	}
}

// remove deletes the cell of a key from the hash table, if there is one. A lookup by linear probing stops at the
// first free bucket, so a hole would make later cells unreachable. remove therefore shifts them back into the hole
// (backward-shift deletion).
func (x *cellIndex) remove(key []byte, hash uint32) {
	free := x.search(key, hash)
	if x.buckets[free].cell == nil {
		return
	}
	for i := x.wrap(free + 1); x.buckets[i].cell != nil; i = x.wrap(i + 1) {
		// A cell may move only if the hole lies on its probe path, between its home bucket and its current one.
		if passed := x.wrap(i - x.buckets[i].hash); passed >= x.wrap(i-free) {
			x.buckets[free], free = x.buckets[i], i
		}
	}
	x.buckets[free] = bucket{}
	x.used--
}

// prefetchBucket loads the home bucket of a hash into the CPU cache.
func (x *cellIndex) prefetchBucket(hash uint32) { prefetch.At(&x.buckets[x.wrap(hash)]) }

// prefetchCell loads the first cell with a hash into the CPU cache, ahead of a write of its key. It compares only
// hashes, because comparing keys would wait for the very memory that it prefetches.
func (x *cellIndex) prefetchCell(hash uint32) {
	for i := x.wrap(hash); x.buckets[i].cell != nil; i = x.wrap(i + 1) {
		if x.buckets[i].hash == hash {
			prefetch.At(x.buckets[i].cell)
			return
		}
	}
}
