package subkeycache

import (
	"bytes"
	"cmp"
	"container/list"
	"encoding/binary"
	"slices"
)

const (
	// maxSubkeyBytes is the size of the largest subkey that is cached. Few larger ones would share the cost of a load.
	maxSubkeyBytes = 2 << 10
	// A page is split beyond maxPageSubkeys or maxPageBytes, which bound what one write moves.
	maxPageSubkeys, maxPageBytes = 256, 32 << 10
	// pageOverhead covers a page's struct and its places in the pool. cellBytes is the size of a cell.
	pageOverhead, cellBytes = 384, 16
)

// page holds all subkeys of a collection whose names lie in [from, to). They have no pointers of their own for the
// garbage collector to follow.
type page struct {
	from, to []byte
	cells    []cell // sorted by name
	data     []byte // names and values, including those of replaced subkeys
	live     int    // bytes of data that cells refer to

	of      collectionID
	use     *list.Element // in Pool.recent
	charged int           // share of Pool.bytes
}

// cell locates a name, and the value that follows it, in a page's data.
type cell struct {
	order                 uint64 // of the name
	at                    uint32
	nameBytes, valueBytes uint16
}

func (p *page) subkey(i int) (name, value []byte) {
	c := p.cells[i]
	middle := c.at + uint32(c.nameBytes)
	end := middle + uint32(c.valueBytes)
	return p.data[c.at:middle:middle], p.data[middle:end:end]
}

// orderOf returns the first eight bytes of a subkey's name as a number (an abbreviated key). If the numbers of two
// names differ, the names sort in the same order. So most steps of a search read no names, each of which would miss the
// CPU's cache.
func orderOf(name []byte) uint64 {
	var first [8]byte
	copy(first[:], name)
	return binary.BigEndian.Uint64(first[:])
}

// search finds a subkey in a cached page by binary search. It returns the position at which the name is or would be
// inserted, and whether it is there. It compares the 8-byte prefixes in the cells first, and reads a full name, which
// costs a CPU cache miss, only if the prefixes are equal.
func (p *page) search(name []byte) (i int, found bool) {
	order, high := orderOf(name), len(p.cells)
	for i < high {
		middle := (i + high) / 2
		sign := cmp.Compare(p.cells[middle].order, order)
		if sign == 0 {
			other, _ := p.subkey(middle)
			sign = bytes.Compare(other, name)
		}
		switch {
		case sign < 0:
			i = middle + 1
		case sign > 0:
			high = middle
		default:
			return middle, true
		}
	}
	return i, false
}

// set inserts or replaces a subkey in a cached page. A value of the same length is overwritten in place, which leaves
// no garbage in the page's buffer.
func (p *page) set(name, value []byte) {
	i, found := p.search(name)
	if found {
		if _, old := p.subkey(i); len(old) == len(value) {
			copy(old, value)
			return
		}
		p.remove(i)
	}
	p.insert(i, name, value)
}

// insert adds a subkey at position i of a cached page. When the buffer is full, it is compacted with 50 % to spare,
// which drops the bytes of replaced subkeys and amortizes the copying.
func (p *page) insert(i int, name, value []byte) {
	size := len(name) + len(value)
	if len(p.data)+size > cap(p.data) {
		p.compact(size + p.live/2)
	}
	p.cells = slices.Insert(p.cells, i, cell{orderOf(name), uint32(len(p.data)), uint16(len(name)), uint16(len(value))})
	p.data, p.live = append(append(p.data, name...), value...), p.live+size
}

func (p *page) remove(i int) {
	p.live -= int(p.cells[i].nameBytes + p.cells[i].valueBytes)
	p.cells = slices.Delete(p.cells, i, i+1)
}

// compact copies the subkeys of a cached page to a new buffer with spare extra bytes, which drops the bytes of deleted
// and replaced subkeys. It recounts p.live, because split and load call it on a page that still shares another page's
// buffer.
func (p *page) compact(spare int) {
	p.live = 0
	for _, c := range p.cells {
		p.live += int(c.nameBytes + c.valueBytes)
	}
	data := slices.Grow([]byte{}, p.live+spare)
	for i := range p.cells {
		name, value := p.subkey(i)
		p.cells[i].at, data = uint32(len(data)), append(append(data, name...), value...)
	}
	p.data = data
}

// split moves the upper half of an oversized cached page to a new page, and returns that. Both halves are compacted, so
// that they no longer share a buffer. The caller adds the new page to the pool.
func (p *page) split() *page {
	half := len(p.cells) / 2
	name, _ := p.subkey(half)
	upper := &page{of: p.of, from: bytes.Clone(name), to: p.to, cells: slices.Clone(p.cells[half:]), data: p.data}
	p.to, p.cells = upper.from, slices.Clone(p.cells[:half])
	p.compact(0)
	upper.compact(0)
	return upper
}

// scan visits the cached page's subkeys that lie in a range, in the range's direction. It returns false as soon as
// visit does. True means that the caller may continue with the next page.
func (p *page) scan(r Range, visit Visitor) bool {
	i, _ := p.search(r.start())
	step := 1
	// A descending scan starts at r.To, which is exclusive.
	if r.Down {
		i, step = i-1, -1
	}
	for ; i >= 0 && i < len(p.cells); i += step {
		name, value := p.subkey(i)
		if r.Down && less(name, r.From) || !r.Down && !less(name, r.To) {
			break
		}
		if !visit(name, value) {
			return false
		}
	}
	return true
}

func less(a, b []byte) bool { return bytes.Compare(a, b) < 0 }
