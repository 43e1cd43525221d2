package lrustats

import "encoding/binary"

// A page carries part of a table to the next leader. All numbers are big-endian:
//
//	began(4 B) { low byte of the hash(1 B) cell(8 B) }*
const (
	pageHeaderBytes, pageEntryBytes = 4, 9
	// pageCells keeps a page small enough not to delay the forwarded requests that share its connection.
	pageCells = 1 << 14
	// MaxPageBytes is the size of a full page.
	MaxPageBytes = pageHeaderBytes + pageCells*pageEntryBytes
)

// Page encodes the statistics from a cursor on, which starts at zero. next is zero after the last page.
func (t *Table) Page(cursor uint64) (page []byte, next uint64) {
	page = binary.BigEndian.AppendUint32(nil, t.began.Load())
	for at := cursor; at < uint64(len(t.cells)); at++ {
		if at-cursor == pageCells {
			return page, at
		}
		if cell := t.cells[at].Load(); cell != 0 {
			page = binary.BigEndian.AppendUint64(append(page, byte(at/setCells)), cell)
		}
	}
	return page, 0
}

// Merge adds a page of another table, which may have any size. Merging a page twice changes nothing.
func (t *Table) Merge(page []byte) {
	if len(page) < pageHeaderBytes {
		return
	}
	if began := binary.BigEndian.Uint32(page); before(began, t.began.Load()) {
		t.began.Store(began) // keys without statistics must rank as older than the merged ones
	}
	for page = page[pageHeaderBytes:]; len(page) >= pageEntryBytes; page = page[pageEntryBytes:] {
		t.mergeCell(page[0], binary.BigEndian.Uint64(page[1:]))
	}
}

// mergeCell keeps the later use and the higher frequency of a key. In a full set it replaces only a key that was used
// earlier.
func (t *Table) mergeCell(low byte, merged uint64) {
	tag, tick := merged>>tagShift, uint32(merged)
	set := t.set(uint32(tag)<<tagFrom | uint32(low))
	victim, oldest := -1, merged
	for i := range set {
		cell := set[i].Load()
		if cell != 0 && cell>>tagShift == tag {
			if before(tick, uint32(cell)) {
				tick = uint32(cell)
			}
			set[i].Store(cellOf(tag, max(frequencyAt(cell, tick), frequencyAt(merged, tick)), tick))
			return
		}
		if oldest != 0 && (cell == 0 || before(uint32(cell), uint32(oldest))) {
			victim, oldest = i, cell
		}
	}
	if victim >= 0 {
		set[victim].Store(merged)
	}
}

// before compares ticks, which wrap around.
func before(a, b uint32) bool { return int32(a-b) < 0 }
