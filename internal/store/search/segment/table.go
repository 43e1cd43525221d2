package segment

import (
	"math/bits"
	"slices"

	"github.com/katakv/katakv/internal/store/search/block"
)

// table is an array of byte strings:
//
//	entry ... | 0, then the end of each entry, in `width` bytes each | entries u32 | width u32
//
// If all entries have the same size, the width is zero. A table of empty entries may be an empty section.
type table struct {
	data    []byte
	offsets []byte // with the trailer, so that eight bytes can be loaded at any offset
	len     int
	width   int
	size    int // of each entry, if the width is zero
	blocks  *block.Checker
}

const tableTrailerBytes = 8

// at returns entry i of the table, without copying it. Entries either have a fixed size (width is zero), or are located
// by stored offsets. In a mapped file, it verifies the checksums of both the offsets and the entry.
func (t *table) at(i int) []byte {
	var entry []byte
	if t.width == 0 {
		entry = t.data[i*t.size:][:t.size]
	} else {
		if bounds := t.offsets[i*t.width:][:2*t.width]; !t.blocks.Verified(bounds) {
			t.blocks.Check(bounds)
		}
		entry = t.data[t.storedOffset(i):t.storedOffset(i+1)]
	}
	if len(entry) > 0 && !t.blocks.Verified(entry) {
		t.blocks.Check(entry)
	}
	return slices.Clip(entry)
}

// offset returns the start of entry i, which is also the end of the one before.
func (t *table) offset(i int) int {
	if t.width == 0 {
		return i * t.size
	}
	if stored := t.offsets[i*t.width:][:t.width]; !t.blocks.Verified(stored) {
		t.blocks.Check(stored)
	}
	return t.storedOffset(i)
}

func (t *table) storedOffset(i int) int {
	return int(le.Uint64(t.offsets[i*t.width:]) & (1<<(8*t.width&63) - 1))
}

// table reads the next section of a segment as a table of byte strings. Its trailer has the number of entries and the
// width of an offset in bytes, which is zero if all entries have the same size. An empty section is an empty table.
// Inconsistent sizes mark the input as malformed.
func (in *input) table() table {
	data := in.section()
	end := len(data) - tableTrailerBytes
	if len(data) == 0 || !in.check(end >= 0) {
		return table{}
	}
	entries, width := int(le.Uint32(data[end:])), int(le.Uint32(data[end+4:]))
	end -= (entries + 1) * width
	if !in.check(entries > 0 && width < 8 && end >= 0) {
		return table{}
	}
	return table{
		data: data[:end], offsets: data[end:], len: entries, width: width, size: end / entries, blocks: in.blocks,
	}
}

// entry appends data to the current entry of a table, and ends the entry.
func (o *output) entry(data []byte) {
	o.buf = append(o.buf, data...)
	o.entryEnds = append(o.entryEnds, o.offset()-o.start)
	o.spill()
}

// endTable finishes a table whose entries have been written: it appends their offsets and the trailer, and ends the
// section. If all entries have the same size, the offsets are omitted and the width is zero. Otherwise each offset
// takes the fewest bytes that hold the largest one.
func (o *output) endTable() {
	ends, width := o.entryEnds, 0
	for i, end := range ends {
		if end != uint64(i+1)*ends[0] {
			width = (bits.Len64(ends[len(ends)-1]) + 7) / 8
			break
		}
	}
	if width > 0 {
		// The first offset is zero.
		o.buf = append(o.buf, make([]byte, width)...)
		for _, end := range ends {
			o.buf = le.AppendUint64(o.buf, end)[:len(o.buf)+width]
			o.spill()
		}
	}
	if len(ends) > 0 {
		o.buf = le.AppendUint32(le.AppendUint32(o.buf, uint32(len(ends))), uint32(width))
	}
	o.entryEnds = ends[:0]
	o.endSection()
}

// tableBuilder collects the entries of a table by document. Documents that are skipped have empty entries.
type tableBuilder struct {
	data   []byte
	starts []int
}

// extend appends to the entry of doc, which must be the latest document.
func (t *tableBuilder) extend(doc uint32, data ...byte) {
	for len(t.starts) <= int(doc) {
		t.starts = push(t.starts, len(t.data))
	}
	t.data = push(t.data, data...)
}

// write writes a table with one entry for each of the segment's documents. Documents after the last one that was
// extended get empty entries. A table without any data is an empty section.
func (t *tableBuilder) write(o *output, documents int) {
	start := 0
	for next := 1; next <= documents && len(t.data) > 0; next++ {
		end := len(t.data)
		if next < len(t.starts) {
			end = t.starts[next]
		}
		o.entry(t.data[start:end])
		start = end
	}
	o.endTable()
}
