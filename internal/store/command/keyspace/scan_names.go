package keyspace

import (
	"bytes"
	"hash/crc64"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// A slot of database 0 that is too large to read for each page, as with one hash tag, is scanned in the order of the
// keys' names. A number cannot hold a name, so the cursor has a digest of the key at which the next page begins:
//
//	+------------+---------------+-----------------+
//	| 1 (bit 52) | slot, 14 bits | digest, 38 bits |    below 2^53, so that Lua and JavaScript hold it exactly
//	+------------+---------------+-----------------+
//
// The node that has returned the cursor remembers the key. Without that, the shard searches the slot for the digest. If
// the key is gone too, the slot is scanned again, which returns keys twice but misses none.
const (
	nameCursorMark = 1 << 52
	digestBits     = 38
	// maxNamesVisited ends a page for which few keys match, unless COUNT is higher: about a millisecond's worth.
	maxNamesVisited = 2048
)

var ecma = crc64.MakeTable(crc64.ECMA)

// NameCursor returns the cursor of the page that begins at a key of a slot.
func NameCursor(s katakv.Slot, key []byte) uint64 {
	return nameCursorMark | uint64(s)<<digestBits | crc64.Checksum(key, ecma)%(1<<digestBits)
}

// IsNameCursor reports whether a cursor was made by [NameCursor].
func IsNameCursor(cursor uint64) bool { return cursor/nameCursorMark == 1 }

// slotOfNameCursor returns the slot of a [NameCursor]. ok is false for any other number.
func slotOfNameCursor(cursor uint64) (s katakv.Slot, ok bool) {
	return katakv.Slot(cursor >> digestBits % katakv.SlotCount), IsNameCursor(cursor)
}

// ScanNames returns the internal command that reads a page in the order of names, from the first slot with keys between
// that of o.Cursor and last. from is the key of o.NameCursor, or empty if that is unknown. See [DecodeNamesPage].
func (o *ScanOptions) ScanNames(last katakv.Slot, from []byte) command.Operation {
	return command.New("scannames", syntax.Number(ScanSlot(o.Cursor)), syntax.Number(last),
		syntax.Number(o.NameCursor), syntax.Number(uint64(o.Count)), o.patternOrAll(), o.Type, from)
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "scannames", Arity: 8, Flags: command.SpecReadOnly | command.SpecCountsKeys, Target: command.TargetSlot,
	Options: checkNumbers(1, 2, 3, 4), Exec: scanNames,
})

// scanNames executes [ScanOptions.ScanNames]. The reply is an array of a [KeyPage] and the key of its next cursor,
// which is empty unless that is a [NameCursor].
func scanNames(tx command.Tx, args [][]byte) command.Reply {
	cursor, _ := syntax.ParseInt(args[3])
	count, _ := syntax.ParseInt(args[4])
	s := nameScanner{ScanOptions: ScanOptions{Count: int(count), Pattern: args[5], Type: args[6]}}
	w := walkOf(args)
	w.Prefix, _ = syntax.LiteralPrefix(s.Pattern)
	s.prefix, w.From = w.Prefix, args[7]
	if cursor != 0 && len(w.From) == 0 {
		var passed int
		w.From, passed = findName(tx, w, uint64(cursor))
		s.Count = max(s.Count, passed/maxSlotPages) // the next page may have to search again
	}
	if next := tx.Walk(w, s.visit); next > 0 {
		s.page.Next = ScanCursor(next, 0)
	}
	return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{s.page.Reply(), command.BulkReply(s.next)}}
}

// findName returns the key of a cursor in the first slot of a walk, or nil, and how many keys it has passed.
func findName(tx command.Tx, w command.Walk, cursor uint64) (name []byte, passed int) {
	w.Last = w.First
	tx.Walk(w, func(s katakv.Slot, key []byte, _ command.KeyInfo) bool {
		if NameCursor(s, key) == cursor {
			name = bytes.Clone(key)
		}
		passed++
		return name == nil
	})
	return name, passed
}

// nameScanner collects a page of one slot.
type nameScanner struct {
	ScanOptions
	prefix  []byte
	slot    katakv.Slot
	visited int
	page    KeyPage
	next    []byte // the key of page.Next
}

func (s *nameScanner) visit(at katakv.Slot, key []byte, v command.KeyInfo) bool {
	full := int(s.page.Count) >= s.Count || len(s.page.Keys) >= maxScanBytes ||
		s.visited >= max(s.Count, maxNamesVisited)
	switch {
	case s.visited > 0 && at != s.slot:
		s.page.Next = ScanCursor(int(at), 0)
		return false
	case s.visited > 0 && full && bytes.HasPrefix(key, s.prefix): // findName would skip another key
		s.page.Next, s.next = NameCursor(at, key), bytes.Clone(key)
		return false
	}
	s.slot = at
	s.visited++
	if s.selects(key, v) {
		s.page.add(key)
	}
	return true
}

// DecodeNamesPage decodes the reply to [ScanOptions.ScanNames]. next is the key of page.Next if that is a [NameCursor].
func DecodeNamesPage(r *command.Reply) (page KeyPage, next []byte, err error) {
	if r.Kind != command.ReplyArray || len(r.Array) != 2 {
		return page, nil, command.Malformed("reply of kind %d is no page of names", r.Kind)
	}
	page, err = DecodeKeyPage(&r.Array[0])
	return page, r.Array[1].Bulk, err
}
