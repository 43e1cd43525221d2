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

// Page encodes one page of the table's LRU and LFU statistics, which a leader hands to its successor so that eviction
// keeps its knowledge. The cursor starts at zero. next is the cursor of the following page, or zero after the last.
func (t *Table) Page(cursor uint64) (page []byte, next uint64) {
	page = binary.BigEndian.AppendUint32(nil, t.began.Load())
	for at := cursor; at < uint64(len(t.cells)); at++ {
		if at-cursor == pageCells {
			return page, at
		}
		if cell := t.cells[at].Load(); cell != 0 {
			// A cell has only the upper 24 bits of the key's hash. The low byte follows from the number of its set, and
			// the receiver needs it to place the cell in a table of another size.
			page = binary.BigEndian.AppendUint64(append(page, byte(at/setCells)), cell)
		}
	}
	return page, 0
}

// Merge adds a page of LRU and LFU statistics from the previous leader's table, which may have any size. See
// [Table.Page]. Merging a page twice changes nothing.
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

// MergeTable merges all pages of another table.
func (t *Table) MergeTable(other *Table) {
	for cursor := uint64(0); ; {
		page, next := other.Page(cursor)
		if t.Merge(page); next == 0 {
			return
		}
		cursor = next
	}
}

// mergeCell merges one key's access statistics from the previous leader into the table. low is the low byte of the
// key's hash, and the cell's tag has the other bits. If the key is known, it keeps the later access time, and the
// higher of the two LFU counters after decay to that time. Otherwise the cell takes a free place in its set, or
// replaces the least recently used key if that was used earlier than the merged one.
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
