package keyspace

import (
	"cmp"
	"hash/crc32"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Lister is what KEYS, SCAN, DBSIZE and RANDOMKEY need of a [command.Tx] in a script or transaction.
type Lister interface {
	command.Tx
	// List answers a query. A shard that lacks some of the slots refuses the operation, and the node repeats it on a
	// workspace. There the answer comes from the shards' leaders, and lacks the workspace's own writes.
	List(q Query) (KeyPage, *katakv.Error)
	// CountKeys returns the number of keys of the database, including own writes. slots are all that it has.
	CountKeys(slots slot.Range) int64
	// OwnWrite returns what a key holds, if the operation may have written it.
	OwnWrite(key []byte) (now command.KeyInfo, written bool)
	// WalkOwnWrites is Walk over the keys that a workspace has written.
	WalkOwnWrites(w command.Walk, visit func(s katakv.Slot, key []byte, v command.KeyInfo) bool)
	// ScanBuffer returns the buffer of the running script.
	ScanBuffer() *ScanBuffer
	// InParticipant reports whether the command belongs to a transaction participant. Another leader may
	// execute that again, and must get the same replies.
	InParticipant() bool
}

// listing finds the keys that match a pattern, for a script or transaction.
//
// On a workspace, the shards answer without locks, and the executor validates that they have not been written since.
type listing struct {
	tx    Lister
	slots slot.Range
}

// newListing returns a listing of the slots whose keys may match a pattern; nil matches all. It returns an error if the
// operation may not use those slots.
func newListing(tx command.Tx, pattern []byte) (listing, *katakv.Error) {
	l := listing{tx.(Lister), slot.All}
	only, oneSlot := onlySlot(tx.Database(), pattern)
	if oneSlot {
		l.slots = slot.Range{First: only, Last: only}
	}
	switch {
	case tx.Reach() != command.OneSlot, tx.Database() != 0, oneSlot && only == tx.OperationSlot():
		return l, nil
	case pattern == nil:
		return l, errSpread
	}
	return l, errSpreadPattern
}

// onlySlot returns the slot of all keys of a database that match a pattern, if there is one.
func onlySlot(database uint8, pattern []byte) (katakv.Slot, bool) {
	if database != 0 {
		return slot.In(database, nil), true
	}
	only, known := syntax.SlotOfPattern(pattern)
	return only, known && pattern != nil
}

func (l listing) onWorkspace() bool { return l.tx.Reach() == command.AllShards }

// cursorOf returns the position of a key in a SCAN.
func (l listing) cursorOf(key []byte) uint64 {
	return ScanCursor(int(slot.In(l.tx.Database(), key)), crc32.Checksum(key, castagnoli))
}

// keys returns all keys that match a pattern.
func (l listing) keys(pattern []byte) ([][]byte, *katakv.Error) {
	page, err := l.tx.List(Query{
		Database: l.tx.Database(), Slots: l.slots, kind: listQuery, pattern: string(pattern), maxBytes: MaxListedBytes,
	})
	if err != nil {
		return nil, err
	}
	if l.tx.InParticipant() && len(page.Keys) > katakv.MaxReplyBytes {
		return nil, TooManyKeys(katakv.MaxReplyBytes)
	}
	all := ScanOptions{Cursor: ScanCursor(int(l.slots.First), 0), Pattern: pattern}
	return l.withOwnWrites(&page, &all, endOf(l.slots)), nil
}

// A scan that finds too few keys ends after minScanPages pages, or one for each keysPerScanPage that it asks for.
const minScanPages, keysPerScanPage = 16, 256

// scan returns the keys from a cursor on, in cursor order, and the cursor after them.
func (l listing) scan(o ScanOptions) (keys [][]byte, next uint64, err *katakv.Error) {
	if o.Cursor >= endOf(l.slots) {
		return nil, ScanEnd, nil
	}
	q := Query{
		Database: l.tx.Database(), Slots: l.slots, kind: scanQuery, pattern: string(o.Pattern),
		typeName: string(o.Type), cursor: o.Cursor, count: o.Count,
		maxPages: max(minScanPages, o.Count/keysPerScanPage),
	}
	if l.tx.InParticipant() {
		q.maxPages = 1
	}
	page, err := l.tx.List(q)
	if err != nil {
		return nil, 0, err
	}
	keys = l.withOwnWrites(&page, &o, page.Next)
	if page.Next >= endOf(l.slots) {
		return keys, ScanEnd, nil
	}
	return keys, page.Next, nil
}

// withOwnWrites returns the keys of a page that reaches from o.Cursor to end. On a workspace, it corrects them by the
// writes that the shards do not have yet. Keys that are in cursor order stay so.
func (l listing) withOwnWrites(page *KeyPage, o *ScanOptions, end uint64) [][]byte {
	keys := slices.AppendSeq(make([][]byte, 0, min(int(page.Count), len(page.Keys))), page.Keys.All())
	if !l.onWorkspace() {
		return keys
	}
	keys = slices.DeleteFunc(keys, func(key []byte) bool {
		_, written := l.tx.OwnWrite(key)
		return written
	})
	listed, w := len(keys), command.Walk{First: ScanSlot(o.Cursor), Last: ScanSlot(end - 1), Hash: uint32(o.Cursor)}
	l.tx.WalkOwnWrites(w, func(_ katakv.Slot, key []byte, v command.KeyInfo) bool {
		at := l.cursorOf(key)
		if o.Cursor <= at && at < end && o.selects(key, v) {
			keys = append(keys, slices.Clone(key))
		}
		return at < end || l.tx.Database() == 0 // whose slots are not in cursor order
	})
	if len(keys) > listed {
		slices.SortFunc(keys, func(a, b []byte) int { return cmp.Compare(l.cursorOf(a), l.cursorOf(b)) })
	}
	return keys
}

// randomKey scans from a random cursor, wraps around to the start if no key follows, and picks a key of the first page
// that has any. It returns nil if the database is empty.
func (l listing) randomKey() ([]byte, *katakv.Error) {
	first := ScanCursor(int(l.slots.First), 0)
	for _, cursor := range []uint64{first + l.tx.Random()%ScanCursor(l.slots.Len(), 0), first} {
		for count := defaultCount; cursor < ScanEnd; count = nextReadAhead(count) {
			keys, next, err := l.scan(ScanOptions{Cursor: cursor, Count: count, Pattern: []byte("*")})
			if err != nil || len(keys) > 0 {
				return pickKey(l.tx, keys), err
			}
			cursor = next
		}
	}
	return nil, nil
}

func pickKey(tx command.Tx, keys [][]byte) []byte {
	if len(keys) == 0 {
		return nil
	}
	return keys[tx.Random()%uint64(len(keys))]
}

// flush deletes all keys. A workspace deletes them one by one, so that the transaction locks and validates them like
// any others.
func (l listing) flush() *katakv.Error {
	if !l.onWorkspace() {
		l.tx.Flush(command.Walk{First: l.slots.First, Last: l.slots.Last}, false)
		return nil
	}
	keys, err := l.keys([]byte("*"))
	for _, key := range keys {
		if l.tx.Exists(key) {
			l.tx.Delete(key)
		}
	}
	return err
}
