package collection

import (
	"bytes"
	"hash/maphash"
	"math/bits"
)

// Index finds the position of a name in a list of distinct names. Unlike a Go map it does not copy the names, and takes
// only 8 to 16 bytes for each.
type Index struct {
	name  func(position int) []byte
	names int
	// cells is a hash table with linear probing. A cell has a position plus one, or zero if it is empty.
	cells []uint32
}

// NewIndex returns the index of n names, which must not change while it is used. The first lookup builds it.
func NewIndex(n int, name func(position int) []byte) Index { return Index{name: name, names: n} }

func (x *Index) build() {
	x.cells = make([]uint32, 2<<bits.Len(uint(x.names)))
	for i := range x.names {
		*x.cell(x.name(i)) = uint32(i + 1)
	}
}

// Find returns the position of a name.
func (x *Index) Find(name []byte) (position int, found bool) {
	if x.cells == nil {
		x.build()
	}
	cell := *x.cell(name)
	return int(cell) - 1, cell != 0
}

// cell returns the cell that has a name, or else the empty one where it belongs.
func (x *Index) cell(name []byte) *uint32 {
	for at := maphash.Bytes(indexSeed, name); ; at++ {
		if cell := &x.cells[at&uint64(len(x.cells)-1)]; *cell == 0 || bytes.Equal(x.name(int(*cell)-1), name) {
			return cell
		}
	}
}

// indexSeed keeps clients from choosing names that collide. No result depends on it.
var indexSeed = maphash.MakeSeed()
