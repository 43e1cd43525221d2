package keyspace

import (
	"bytes"
	"cmp"
	"hash/crc32"
	"slices"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// SCAN returns keys in the order of their slots, and within a slot in the order of their CRC-32C. The cursor consists
// of both numbers. So it says exactly which keys were returned, even if keys are added or deleted, or slots move to
// other shards, between two calls. All keys with the same cursor are returned by the same call.
//
// In databases other than 0, keys are stored in this order. In database 0, the keys of a slot are stored in the order
// of their names, so a page reads all keys of the slot that have the pattern's literal prefix, which are usually few.
// To limit how often a slot with many keys is read, a page returns at least one in maxSlotPages of them. Outside
// scripts and transactions, a slot with thousands of keys has another order: see scan_names.go.
const (
	// ScanEnd is greater than every cursor.
	ScanEnd = uint64(katakv.SlotCount) << hashBits

	hashBits = 32

	// maxScanBytes is the size at which a page ends, whatever COUNT says.
	maxScanBytes = 256 << 10
	// maxSlotPages is how many pages one slot of database 0 takes at most, unless a sixteenth of its keys is larger
	// than maxScanBytes.
	maxSlotPages = 16
	defaultCount = 10
)

// pageBytes returns the size at which a page for count keys ends. Only the read-ahead of scripts exceeds maxScanBytes,
// because [ParseScan] limits COUNT.
func pageBytes(count int) int { return min(max(count, maxScanBytes), maxReadAhead) }

// ScanCursor returns the cursor of the keys in slot s whose CRC-32C is hash.
func ScanCursor(s int, hash uint32) uint64 { return uint64(s)<<hashBits | uint64(hash) }

// ScanSlot returns the slot of a cursor, which must be below [ScanEnd].
func ScanSlot(cursor uint64) katakv.Slot { return katakv.Slot(cursor >> hashBits) }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ScanOptions are the arguments of SCAN. A nil Pattern matches every key, a nil Type every type.
type ScanOptions struct {
	Cursor uint64
	// NameCursor, unless zero, says where to continue in the slot at whose start Cursor is. Ignoring it repeats keys.
	NameCursor    uint64
	Count         int
	Pattern, Type []byte
}

// SetCursor sets the position from a cursor of either kind.
func (o *ScanOptions) SetCursor(cursor uint64) {
	o.Cursor, o.NameCursor = cursor, 0
	if s, ok := slotOfNameCursor(cursor); ok {
		o.Cursor, o.NameCursor = ScanCursor(int(s), 0), cursor
	}
}

// SkipTo moves the position to the start of a slot, if it lies before that.
func (o *ScanOptions) SkipTo(s katakv.Slot) {
	if start := ScanCursor(int(s), 0); o.Cursor < start {
		o.SetCursor(start)
	}
}

func (o *ScanOptions) patternOrAll() []byte {
	if o.Pattern == nil {
		return []byte("*")
	}
	return o.Pattern
}

// selects reports whether a key has the pattern and type of the options. Pattern must not be nil.
func (o *ScanOptions) selects(key []byte, v command.KeyInfo) bool {
	return (len(o.Type) == 0 || v.Type.HasName(o.Type)) && syntax.Matches(o.Pattern, key)
}

// ParseScan parses SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]. It accepts the cursors that Redis's strtoul
// does: an empty one is 0, and a negative one wraps around.
func ParseScan(args [][]byte) (o ScanOptions, err *katakv.Error) {
	o.Count = defaultCount
	digits, negative := bytes.CutPrefix(args[1], []byte("-"))
	if !negative {
		digits = bytes.TrimPrefix(digits, []byte("+"))
	}
	cursor, failed := strconv.ParseUint(string(digits), 10, 64)
	if failed != nil && len(args[1]) > 0 {
		return o, syntax.Invalidf("invalid cursor")
	}
	if negative {
		cursor = -cursor
	}
	o.SetCursor(cursor)
	for rest := args[2:]; len(rest) > 0; rest = rest[2:] {
		switch {
		case len(rest) == 1:
			return o, syntax.ErrSyntax
		case syntax.EqualFold(rest[0], "match"):
			o.Pattern = rest[1]
		case syntax.EqualFold(rest[0], "type"):
			if o.Type = rest[1]; len(o.Type) == 0 {
				o.Type = []byte(command.TypeNone.String()) // matches no key, whereas an empty Type would match all
			}
		case syntax.EqualFold(rest[0], "count"):
			n, err := syntax.ParseAtLeast(rest[1], 1, syntax.ErrSyntax)
			if err != nil {
				return o, err
			}
			o.Count = int(min(n, maxScanBytes))
		default:
			return o, syntax.ErrSyntax
		}
	}
	return o, nil
}

// ScanRange returns the internal command that reads one shard's page of a SCAN, from the cursor up to slot last. With
// brief, the shard reads a limited number of keys. If such a scan returns its own cursor, the keys that must be read
// together exceed that limit: repeat it without brief.
func (o *ScanOptions) ScanRange(last katakv.Slot, brief bool) command.Operation {
	name := map[bool]string{true: "scankeys", false: "scanslot"}[brief]
	return command.New(name, syntax.Number(ScanSlot(o.Cursor)), syntax.Number(last),
		syntax.Number(uint64(uint32(o.Cursor))),
		syntax.Number(uint64(o.Count)), o.patternOrAll(), o.Type)
}

// scanShardPage executes an operation of [ScanOptions.ScanRange]: one shard's page of a SCAN over all shards. The
// cursor arrives as the first slot and a hash. brief limits how many keys are read.
func scanShardPage(tx command.Tx, args [][]byte, brief bool) command.Reply {
	w := walkOf(args)
	hash, _ := syntax.ParseInt(args[3])
	count, _ := syntax.ParseInt(args[4])
	w.Hash, w.Brief = uint32(hash), brief
	o := ScanOptions{Cursor: ScanCursor(int(w.First), w.Hash), Count: int(count), Pattern: args[5], Type: args[6]}
	page, err := o.page(tx, w)
	if err != nil {
		return command.ErrorReply(err)
	}
	return page.Reply()
}

var _ = Commands.Add(&command.Spec{
	Name: "scan", Syntax: "cursor [MATCH pattern] [COUNT count] [TYPE type]", Arity: -2, Target: command.TargetDatabase,
	Flags: command.SpecReadOnly, Since: "2.8.0", Complexity: "O(1) for each call, O(N) for N keys in all",
	Tips: "nondeterministic_output request_policy:special response_policy:special", Exec: scan,
	Options: syntax.Check(ParseScan),
	Summary: "Returns some keys, and the cursor for the next ones; 0 ends the scan",
})

// scan executes SCAN in a script or transaction. Internally a cursor is a slot and a CRC-32C, but in a database other
// than 0, which has only one slot, clients see only the CRC-32C.
func scan(tx command.Tx, args [][]byte) command.Reply {
	o, _ := ParseScan(args)
	o.Pattern = o.patternOrAll()
	l, err := newListing(tx, o.Pattern)
	if err != nil {
		return command.ErrorReply(err)
	}
	// Convert the client's cursor to an internal one. In database 0, skip the slots before the first that can match.
	switch first := ScanCursor(int(l.slots.First), 0); {
	case tx.Database() == 0:
		o.Cursor = max(o.Cursor, first)
	case o.Cursor>>hashBits == 0:
		o.Cursor |= first
	default:
		o.Cursor = ScanEnd
	}
	page := l.tx.ScanBuffer().page
	if l.tx.InParticipant() {
		page = listing.scan
	}
	found, next, err := page(l, o)
	cursor := command.BulkReply(ClientCursor(tx.Database(), next))
	return command.ReplyUnless(err,
		command.Reply{Kind: command.ReplyArray, Array: []command.Reply{cursor, command.TextsReply(found)}})
}

// ClientCursor formats an internal SCAN cursor, which is a slot and a hash, for the client. The end of the scan becomes
// 0. A database other than 0 has only one slot, so its cursor is only the hash, and any other slot means the end.
func ClientCursor(database uint8, cursor uint64) []byte {
	_, named := slotOfNameCursor(cursor)
	switch {
	case database == 0 && cursor >= ScanEnd && !named, database != 0 && ScanSlot(cursor) != slot.In(database, nil):
		cursor = 0
	case database != 0:
		cursor = uint64(uint32(cursor))
	}
	return strconv.AppendUint(nil, cursor, 10)
}

var _ = Commands.Add(&command.Spec{
	Name: "randomkey", Arity: 1, Target: command.TargetDatabase, Flags: command.SpecReadOnly, Since: "1.0.0",
	Complexity: "O(1)", Tips: "nondeterministic_output request_policy:all_shards response_policy:special",
	Exec:    randomKey,
	Summary: "Returns a random key, or nil if the database is empty",
})

// randomKey executes RANDOMKEY in a script or transaction. On a shard, the keys of a database other than 0 are in hash
// order: it returns the first key at or after a random hash, and wraps around to hash 0 if there is none.
func randomKey(tx command.Tx, _ [][]byte) command.Reply {
	l, err := newListing(tx, nil)
	if err != nil {
		return command.ErrorReply(err)
	}
	if l.onWorkspace() || tx.Database() == 0 {
		key, err := l.randomKey()
		if key == nil {
			return command.ReplyUnless(err, command.Reply{})
		}
		return command.BulkReply(key)
	}
	at := l.slots.First
	var found command.Reply
	for _, from := range []uint32{uint32(tx.Random()), 0} {
		if found.Kind == command.ReplyNil {
			tx.Walk(command.Walk{First: at, Last: at, Hash: from},
				func(_ katakv.Slot, key []byte, _ command.KeyInfo) bool {
					found = command.BulkReply(bytes.Clone(key))
					return false
				})
		}
	}
	return found
}

// scanner collects the keys of a page.
type scanner struct {
	*ScanOptions
	unordered bool // the keys of a slot are not in the order of their hashes
	page      KeyPage
	full      bool
	err       *katakv.Error

	// group is the cursor of the keys that are being collected together: all keys of a slot if unordered is set,
	// otherwise the keys with the same cursor.
	group     uint64
	begun     bool
	seen      int         // keys of the group that were read
	found     []candidate // keys of the group that match
	bytes     int         // size of the keys in found
	hashLimit uint64      // keys of the group with this hash or a higher one are left to later pages
}

type candidate struct {
	hash uint32
	key  []byte
}

// page returns the page of a SCAN that begins at the cursor, and the cursor of the next page. Keys are collected in
// groups that must be read completely before any of them is returned: in database 0 a whole slot, which is not stored
// in cursor order, and otherwise the keys with one hash.
func (o *ScanOptions) page(tx command.Tx, w command.Walk) (KeyPage, *katakv.Error) {
	s := scanner{ScanOptions: o, unordered: tx.Database() == 0}
	w.Prefix, _ = syntax.LiteralPrefix(o.Pattern)
	next := tx.Walk(w, func(at katakv.Slot, key []byte, v command.KeyInfo) bool { return s.visit(at, key, v, w.Brief) })
	switch {
	case s.err != nil || s.full:
	case next > 0:
		s.closeGroup()
		if !s.full {
			s.page.Next = ScanCursor(next, 0)
		}
	default: // the walk has reached its read limit: the next page starts again with the incomplete group
		s.page.Next = max(s.group, o.Cursor)
	}
	return s.page, s.err
}

// visit collects one key for a page of a SCAN, and reports whether the walk should continue. Keys are buffered in
// groups: in database 0 a whole slot, which is not stored in hash order, and otherwise the keys with one hash. The
// first key of a new group moves the previous group to the page.
func (s *scanner) visit(at katakv.Slot, key []byte, v command.KeyInfo, brief bool) bool {
	hash := crc32.Checksum(key, castagnoli)
	group := ScanCursor(int(at), hash)
	if s.unordered {
		group = ScanCursor(int(at), 0)
	}
	if !s.begun || group != s.group {
		if s.begun && !s.endGroup(group, brief) {
			return false
		}
		s.begun, s.group, s.seen, s.found, s.bytes, s.hashLimit = true, group, 0, s.found[:0], 0, 1<<hashBits
	}
	s.seen++
	wanted := ScanCursor(int(at), hash) >= s.Cursor && uint64(hash) < s.hashLimit && s.selects(key, v)
	if !wanted {
		return true
	}
	s.found = slices.Grow(s.found, 1)[:len(s.found)+1]
	last := &s.found[len(s.found)-1]
	last.hash, last.key = hash, append(last.key[:0], key...) // reuses the memory of the previous group
	// Bound the memory for a large slot by leaving its higher hashes to later pages. Keys with one hash share a cursor
	// and cannot be divided, so too many of those are an error.
	if s.bytes += len(key); s.bytes > 2*pageBytes(s.Count) && s.unordered {
		s.dropHighHashes()
	}
	if s.bytes > MaxListedBytes {
		s.err = errCollisions
	}
	return s.err == nil
}

var errCollisions = katakv.Errorf(katakv.CodeTooLarge,
	"keys with the same CRC-32C take more than %d MiB: SCAN cannot tell them apart; use KEYS with a pattern",
	MaxListedBytes>>20)

// endGroup moves the buffered group of keys to the SCAN page, and reports whether the page has capacity for the group
// at the cursor next. Without brief, the walk has no read limit, so the page ends after one group.
func (s *scanner) endGroup(next uint64, brief bool) bool {
	s.closeGroup()
	if !s.full && (int(s.page.Count) >= s.Count || len(s.page.Keys) >= pageBytes(s.Count) || !brief) {
		s.full, s.page.Next = true, next
	}
	return !s.full
}

// closeGroup adds the buffered keys (one slot of database 0, or one hash elsewhere) to the SCAN page in hash order,
// until the page has enough. It never stops between keys with the same hash, which share a cursor. If keys are left
// over, the page is full, and the next cursor is the first hash that was left out.
func (s *scanner) closeGroup() {
	s.sort()
	// Each page of a slot reads the whole slot again, so a page takes a minimum share of it, whatever COUNT says.
	most := max(s.Count, s.seen/maxSlotPages)
	for i := range s.found {
		another := i > 0 && s.found[i].hash != s.found[i-1].hash
		if another && (i >= most || len(s.page.Keys) >= pageBytes(s.Count)) {
			s.hashLimit = uint64(s.found[i].hash)
			break
		}
		s.page.add(s.found[i].key)
	}
	if s.begun && s.hashLimit < 1<<hashBits {
		s.full, s.page.Next = true, s.group|s.hashLimit
	}
}

// dropHighHashes bounds the memory of a SCAN that buffers a large slot: it keeps about one page of the keys with the
// lowest hashes, and lowers hashLimit so that later pages return the others. Keys with the same hash share a cursor,
// and stay together.
func (s *scanner) dropHighHashes() {
	s.sort()
	for i, size := 0, 0; i < len(s.found); i++ {
		if i > 0 && size >= pageBytes(s.Count) && s.found[i].hash != s.found[i-1].hash {
			s.hashLimit = uint64(s.found[i].hash)
			clear(s.found[i:])
			s.found, s.bytes = s.found[:i], size
			return
		}
		size += len(s.found[i].key)
	}
}

func (s *scanner) sort() {
	slices.SortFunc(s.found, func(a, b candidate) int { return cmp.Compare(a.hash, b.hash) })
}
