package collection

import (
	"bytes"
	"hash/maphash"
	"math/bits"
)

// Index finds the position of a name in a list of distinct names. Unlike a Go map it does not copy the names, and takes
// only 8 to 16 bytes for each.
type Index struct {
	name func(position int) []byte
	// cells is a hash table with linear probing. A cell has a position plus one, or zero if it is empty.
	cells []uint32
}

// NewIndex returns the index of n names, which must not change while it is used.
func NewIndex(n int, name func(position int) []byte) Index {
	x := Index{name, make([]uint32, 2<<bits.Len(uint(n)))}
	for i := range n {
		*x.cell(name(i)) = uint32(i + 1)
	}
	return x
}

// Find returns the position of a name.
func (x Index) Find(name []byte) (position int, found bool) {
	cell := *x.cell(name)
	return int(cell) - 1, cell != 0
}

// cell returns the cell that has a name, or else the empty one where it belongs.
func (x Index) cell(name []byte) *uint32 {
	for at := maphash.Bytes(indexSeed, name); ; at++ {
		if cell := &x.cells[at&uint64(len(x.cells)-1)]; *cell == 0 || bytes.Equal(x.name(int(*cell)-1), name) {
			return cell
		}
	}
}

// indexSeed keeps clients from choosing names that collide. No result depends on it.
var indexSeed = maphash.MakeSeed()
