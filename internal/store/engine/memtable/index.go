package memtable

import (
	"hash/maphash"

	"github.com/katakv/katakv/internal/base/prefetch"
)

// firstPlaces is the size of a new index.
const firstPlaces = 8

var seed = maphash.MakeSeed()

// hashOf returns the hash of a key. It differs between processes, so no order may depend on it.
func hashOf(key []byte) uint32 { return uint32(maphash.Bytes(seed, key)) }

// cellIndex finds the cells of a partition by their keys. A cell lies at the place that its hash names, or at the next
// one that was free. With Go's map, a commit could not prefetch the places of its keys.
type cellIndex struct {
	places []place // a power of two; at least a quarter of them is free
	used   int
}

// place is free if it has no cell.
type place struct {
	hash uint32
	cell *cell
}

func newCellIndex() cellIndex { return cellIndex{places: make([]place, firstPlaces)} }

// wrap turns a hash, or a position beyond the places, into a position.
func (x *cellIndex) wrap(i uint32) uint32 { return i & uint32(len(x.places)-1) }

// search returns the position of a key's cell, or else the free one where it belongs.
func (x *cellIndex) search(key []byte, hash uint32) uint32 {
	for i := x.wrap(hash); ; i = x.wrap(i + 1) {
		if p := &x.places[i]; p.cell == nil || p.hash == hash && p.cell.hasKey(key) {
			return i
		}
	}
}

// find returns the cell of a key, or nil.
func (x *cellIndex) find(key []byte, hash uint32) *cell { return x.places[x.search(key, hash)].cell }

// put adds a cell, or replaces the one that has the same key.
func (x *cellIndex) put(hash uint32, c *cell) {
	p := &x.places[x.search(c.key(), hash)]
	if p.cell == nil {
		x.used++
	}
	*p = place{hash, c}
	if x.used > len(x.places)/4*3 {
		x.double()
	}
}

func (x *cellIndex) double() {
	old := x.places
	x.places = make([]place, 2*len(old))
	for _, p := range old {
		if p.cell == nil {
			continue
		}
		i := x.wrap(p.hash)
		for x.places[i].cell != nil {
			i = x.wrap(i + 1)
		}
		x.places[i] = p
	}
}

// remove removes the cell of a key, if there is one. A search ends at a free place, so cells that had to pass this one
// move up.
func (x *cellIndex) remove(key []byte, hash uint32) {
	free := x.search(key, hash)
	if x.places[free].cell == nil {
		return
	}
	for i := x.wrap(free + 1); x.places[i].cell != nil; i = x.wrap(i + 1) {
		if passed := x.wrap(i - x.places[i].hash); passed >= x.wrap(i-free) {
			x.places[free], free = x.places[i], i
		}
	}
	x.places[free] = place{}
	x.used--
}

// prefetchPlace prefetches the place where the search for a hash begins.
func (x *cellIndex) prefetchPlace(hash uint32) { prefetch.At(&x.places[x.wrap(hash)]) }

// prefetchCell prefetches the first cell with a hash.
func (x *cellIndex) prefetchCell(hash uint32) {
	for i := x.wrap(hash); x.places[i].cell != nil; i = x.wrap(i + 1) {
		if x.places[i].hash == hash {
			prefetch.At(x.places[i].cell)
			return
		}
	}
}
