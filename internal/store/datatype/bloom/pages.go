package bloom

import (
	"bytes"
	"encoding/binary"

	"github.com/katakv/katakv/internal/store/collection"
)

const (
	// pageBytes is small because an addition logs one page for each probe. With less, the keys of the pages would take
	// more space than their bits.
	pageBytes = 64
	pageBits  = 8 * pageBytes
	nameBytes = 4
	// heldPageBytes is the memory of a page that a command has loaded, with its entries in the map and the list.
	heldPageBytes = pageBytes + 48
	// scanBytes is the size of the blocks in which a bitmap is read.
	scanBytes = 64 << 10
)

// pageNumber identifies a page. [rdb.MaxFilterBytes] needs 30 bits.
type pageNumber uint32

func (n pageNumber) appendName(dst []byte) []byte {
	return binary.BigEndian.AppendUint32(dst, uint32(n))
}

// position is the number of a bit in the bitmaps of all layers.
type position uint64

func (p position) page() pageNumber { return pageNumber(p / pageBits) }

// within returns the index of the bit's byte in its page, and its mask in that byte.
func (p position) within() (index int, mask byte) { return int(p / 8 % pageBytes), 1 << (p % 8) }

// page is a page that the command may change.
type page struct {
	bits            [pageBytes]byte
	number          pageNumber
	stored, changed bool
}

var zeroPage [pageBytes]byte

// pages are the bitmaps of a filter, with the changes of one command.
type pages struct {
	store collection.Store
	// isNew is set if the command creates the filter. Looking for its pages would only index the command's writes.
	isNew bool
	// loaded has the pages that the command may change. groups has the same pages in the order in which they were
	// loaded, so that the command's writes do not depend on the order of a map.
	loaded map[pageNumber]*page
	groups [][]page
}

// read visits the stored ones among the pages whose names lie in a row. It reads them together.
func (p *pages) read(names []byte, visit func(i int, bits []byte)) {
	if p.isNew {
		return
	}
	p.store.Subkeys(names, nameBytes, func(i int, bits []byte) {
		if len(bits) != pageBytes {
			p.store.Damaged("corrupt page")
			return
		}
		visit(i, bits)
	})
}

// test returns whether each of the bits is set. It keeps no page.
func (p *pages) test(positions []position) []bool {
	set := make([]bool, len(positions))
	names := make([]byte, 0, nameBytes*len(positions))
	asked := make([]int32, 0, len(positions))
	for i, at := range positions {
		if loaded := p.loaded[at.page()]; loaded != nil {
			set[i] = isSet(loaded.bits[:], at)
		} else {
			names, asked = at.page().appendName(names), append(asked, int32(i))
		}
	}
	p.read(names, func(i int, bits []byte) { set[asked[i]] = isSet(bits, positions[asked[i]]) })
	return set
}

func isSet(bits []byte, at position) bool {
	index, mask := at.within()
	return bits[index]&mask != 0
}

// set sets a bit of the page.
func (p *page) set(at position) {
	index, mask := at.within()
	p.changed = p.changed || p.bits[index]&mask == 0
	p.bits[index] |= mask
}

// load returns the page of each bit, to change it. ok is false if the command is refused.
func (p *pages) load(positions []position) (result []*page, ok bool) {
	if p.loaded == nil {
		p.loaded = make(map[pageNumber]*page, len(positions))
	}
	result = make([]*page, len(positions))
	var names []byte
	var added []*page
	for i, at := range positions {
		result[i] = p.loaded[at.page()]
		if result[i] == nil {
			result[i] = p.add(at.page(), len(positions)-i)
			names, added = at.page().appendName(names), append(added, result[i])
		}
	}
	p.read(names, func(i int, bits []byte) { added[i].bits, added[i].stored = [pageBytes]byte(bits), true })
	return result, p.store.Hold(len(added) * heldPageBytes)
}

// groupPages bounds how many pages are allocated at a time.
const groupPages = 128

// add adds a page of zeros. expected is how many the caller may add at most, including this one.
func (p *pages) add(number pageNumber, expected int) *page {
	last := len(p.groups) - 1
	if last < 0 || len(p.groups[last]) == cap(p.groups[last]) {
		p.groups = append(p.groups, make([]page, 0, min(expected, groupPages)))
		last++
	}
	p.groups[last] = append(p.groups[last], page{number: number})
	added := &p.groups[last][len(p.groups[last])-1]
	p.loaded[number] = added
	return added
}

// save writes the changed pages. They must not change afterwards.
func (p *pages) save() {
	name := make([]byte, 0, nameBytes)
	for _, group := range p.groups {
		for i := range group {
			switch page := &group[i]; {
			case !page.changed:
			case page.bits != zeroPage:
				p.store.SetSubkey(page.number.appendName(name), page.bits[:])
			case page.stored:
				p.store.DeleteSubkey(page.number.appendName(name))
			}
		}
	}
}

// write replaces the bytes from an offset on by a copy of data, and reports whether the command may continue. It reads
// only the pages that it replaces in part or by zeros.
func (p *pages) write(offset uint64, data []byte) bool {
	var name, emptied []byte
	for len(data) > 0 && p.store.CanRead(0) {
		number, start := pageNumber(offset/pageBytes), offset%pageBytes
		part := data[:min(pageBytes-start, uint64(len(data)))]
		switch {
		case len(part) < pageBytes:
			loaded, _ := p.load([]position{position(8 * offset)})
			copy(loaded[0].bits[start:], part)
			loaded[0].changed = true
		case bytes.Equal(part, zeroPage[:]):
			emptied = number.appendName(emptied)
		case p.store.Hold(pageBytes):
			name = number.appendName(name[:0])
			p.store.SetSubkey(name, bytes.Clone(part))
		}
		offset, data = offset+uint64(len(part)), data[len(part):]
	}
	var stored []int
	p.read(emptied, func(i int, _ []byte) { stored = append(stored, i) })
	for _, i := range stored {
		p.store.DeleteSubkey(emptied[i*nameBytes:][:nameBytes])
	}
	return p.store.CanRead(0)
}

// scan visits the stored bytes in [from, to) in blocks, until visit returns false or the command is refused.
func (p *pages) scan(from, to uint64, visit func(block []byte) bool) {
	defer p.store.Pass(p.store.Pass(true))
	buffer := make([]byte, min(to-from, scanBytes))
	for from < to && p.store.CanRead(0) {
		block := buffer[:min(to-from, scanBytes)]
		p.fill(block, from)
		if !visit(block) {
			return
		}
		from += uint64(len(block))
	}
}

// fill overwrites a block with the stored bytes from an offset on.
func (p *pages) fill(block []byte, offset uint64) {
	clear(block)
	first := pageNumber(offset / pageBytes)
	end := pageNumber((offset + uint64(len(block)) + pageBytes - 1) / pageBytes)
	p.store.Ascend(first.appendName(nil), end.appendName(nil), func(name, bits []byte) bool {
		if len(name) != nameBytes || len(bits) != pageBytes {
			p.store.Damaged("corrupt page")
			return false
		}
		start := uint64(binary.BigEndian.Uint32(name)) * pageBytes
		if start < offset {
			copy(block, bits[offset-start:])
		} else {
			copy(block[start-offset:], bits)
		}
		return true
	})
}
