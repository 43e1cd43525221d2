package keycounts

import (
	"bytes"
	"hash/crc32"
	"sync/atomic"
)

const (
	// maxBoundBytes limits the first key of a cell. So much of a written key is enough to find its cell.
	maxBoundBytes = 255
	// The journal holds about four keys for each cell. With more, nearly every cell must be read anyway.
	minJournalBytes, journalBytesPerCell = 64 << 10, 128
	// recentKeys is the size of the hash table that keeps frequently written keys from filling the journal.
	recentKeys = 1024
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// journal is a part of the endless sequence of written keys, each after its length in one byte. It is only appended to,
// so a copy stays valid.
type journal struct {
	start uint64 // the position of keys[0] in the sequence
	keys  []byte
}

func (j journal) end() uint64 { return j.start + uint64(len(j.keys)) }

// since returns the keys from a position on, or false if the journal does not reach it.
func (j journal) since(position uint64) ([]byte, bool) {
	if position < j.start || position > j.end() {
		return nil, false
	}
	return j.keys[position-j.start:], true
}

// Index holds the latest count and the keys written since. The zero value is ready to use.
type Index struct {
	latest  atomic.Pointer[table]
	journal journal
	// recent has, by hash, the offset in journal.keys of a key that was written since the last view; zero: none.
	recent [recentKeys]uint32
	saved  *savedJournal // nil until a table is saved
	// overflowed is set while writes are not journaled: from a full journal until the next view.
	overflowed bool
}

// Written appends a written or deleted key to the journal, so that the next count reads the key's cell again instead of
// using its cached totals. If the journal is so long that nearly all cells must be read anyway, it is discarded. The
// latest count then serves only as an estimate.
func (x *Index) Written(key []byte) {
	if x.overflowed {
		return
	}
	key = key[:min(len(key), maxBoundBytes)]
	keys, recent := x.journal.keys, &x.recent[crc32.Checksum(key, castagnoli)%recentKeys]
	// A key needs only one journal entry between two views, so hot keys do not fill the journal.
	if at := int(*recent); at > 0 && bytes.Equal(keys[at:at+int(keys[at-1])], key) {
		return
	}
	if x.journalIsFull() {
		// The gap in the positions keeps later views from using earlier tables.
		x.journal = journal{start: x.journal.end() + 1}
		x.saved, x.overflowed = nil, true
		return
	}
	*recent = uint32(len(keys) + 1)
	x.journal.keys = append(append(keys, byte(len(key))), key...)
	if x.saved != nil {
		x.saved.tail = append(x.saved.tail, x.journal.keys[len(keys):]...)
	}
}

func (x *Index) journalIsFull() bool {
	excess := len(x.journal.keys) - minJournalBytes
	if excess <= 0 {
		return false
	}
	cells := maxCells // a count of all keys is still running
	t := x.latest.Load()
	if t != nil && t.journal.end() >= x.journal.start {
		cells = len(t.cells)
	}
	return excess > cells*journalBytesPerCell
}

// View returns a view that counts the keys as they are now, on any goroutine. It also trims from the journal the writes
// that the latest cached count includes.
func (x *Index) View() *View {
	if t := x.latest.Load(); t != nil {
		position := t.journal.end()
		if keys, ok := x.journal.since(position); ok {
			x.journal = journal{start: position, keys: keys}
		}
	}
	// The view's count includes all writes so far, so a key that is written again needs a new journal entry.
	clear(x.recent[:])
	x.overflowed = false
	return &View{latest: &x.latest, journal: x.journal}
}
