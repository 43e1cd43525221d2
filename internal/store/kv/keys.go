package kv

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
)

// The keys of an engine. The first byte says what a key holds. In all but 'h' and 'm' keys the slot comes next, so the
// data of a shard lies in a few spans, and a split moves no bytes. Numbers are big endian, so that they sort.
//
//	'c' slot(u16) creation(u64) name         a part of a collection, or of a long string, whose parts have numbers(u32)
//	'd' slot(u16) request id                 a remembered request
//	'e' slot(u16) until(u64) request id      when to forget that request
//	'h' shard(u64) index(u64)                a block of the shard's history of changes
//	'k' slot(u16) key                        a record
//	'm' shard(u64) 0                         the replica's Meta
//	'm' shard(u64) 1                         the cluster map, in the meta shard only
//	'm' shard(u64) 2                         the shard's Timelines
//	'm' shard(u64) 3                         how far the shard has applied a primary cluster's changes; see standby.go
//	't' slot(u16) ...                        transactions over several slots; see part_record.go
//	'x' slot(u16) expireAt(u64) key          an expiry note: when the record of that key expires, or fields of its hash
//
// The value of an expiry note is empty for a record without parts, 1 for a record that may have parts, and 2 if only
// fields of the hash expire.
//
// Keys of the other databases begin with the capital letter, and have the number of the database (one byte) after the
// slot, so that a few ranges hold a whole database. Their records also have the CRC-32C of the client's key before that
// key, so that a walk over all keys can continue from a number.
const (
	prefixPart        = 'c'
	prefixRequest     = 'd'
	prefixForget      = 'e'
	prefixHistory     = 'h'
	prefixRecord      = 'k'
	prefixMeta        = 'm'
	prefixTransaction = 't'
	prefixExpiry      = 'x'

	// capital is subtracted from a prefix of database 0 to get the prefix of the other databases.
	capital = 'a' - 'A'

	subMeta      = 0
	subMap       = 1
	subTimelines = 2
	subStandby   = 3

	slotKeyBytes = 3  // a prefix and a slot
	metaKeyBytes = 10 // a prefix, a shard and a sub byte
	// databaseKeyBytes is the length of what precedes the client's key in a record's key, in databases other than 0: a
	// prefix, a slot, the database and a CRC-32C.
	databaseKeyBytes = slotKeyBytes + 1 + crc32.Size
	creationBytes    = slotKeyBytes + 8 // length before the name in a part's key, in database 0; one more in others
)

// slotPrefixes are all prefixes that are followed by a slot, ascending.
var slotPrefixes = []byte{
	prefixPart - capital, prefixRequest - capital, prefixForget - capital, prefixRecord - capital,
	prefixExpiry - capital,
	prefixPart, prefixRequest, prefixForget, prefixRecord, prefixTransaction, prefixExpiry,
}

// appendSlotKey appends the common beginning of all keys with a prefix, a database and a slot. prefix is that of
// database 0.
func appendSlotKey(dst []byte, prefix, database byte, s katakv.Slot) []byte {
	if database == 0 {
		return append(dst, prefix, byte(s>>8), byte(s))
	}
	return append(dst, prefix-capital, byte(s>>8), byte(s), database)
}

// appendRecordKey appends the engine key of a record, given the client's key.
func appendRecordKey(dst []byte, database byte, key []byte) []byte {
	return appendRecordKeyAt(dst, database, slot.In(database, key), key)
}

// appendRecordKeyAt is appendRecordKey for a key whose slot the caller already knows.
func appendRecordKeyAt(dst []byte, database byte, s katakv.Slot, key []byte) []byte {
	dst = appendSlotKey(dst, prefixRecord, database, s)
	if database != 0 {
		dst = binary.BigEndian.AppendUint32(dst, crc32.Checksum(key, castagnoli))
	}
	return append(dst, key...)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// appendExpiryKey appends the engine key of an expiry note.
func appendExpiryKey(dst []byte, database byte, expireAt int64, key []byte) []byte {
	dst = appendSlotKey(dst, prefixExpiry, database, slot.In(database, key))
	return append(binary.BigEndian.AppendUint64(dst, uint64(expireAt)), key...)
}

// splitExpiryKey decodes the engine key of an expiry note. The returned client's key aliases it.
func splitExpiryKey(key []byte) (database byte, expireAt int64, client []byte, err error) {
	head := slotKeyBytes
	if len(key) > head && key[0] != prefixExpiry {
		database = key[head]
		head++
	}
	if len(key) < head+8 {
		return 0, 0, nil, fmt.Errorf("key %x does not say when another one expires", key)
	}
	return database, int64(binary.BigEndian.Uint64(key[head:])), key[head+8:], nil
}

// splitRecordKey returns the slot and the client's key from the engine key of a record in database 0.
func splitRecordKey(key []byte) (katakv.Slot, []byte) {
	return katakv.Slot(binary.BigEndian.Uint16(key[1:])), key[slotKeyBytes:]
}

// appendCreation appends the common beginning of the keys of all parts of one string or collection, which was created
// at the revision creation.
func appendCreation(dst []byte, database uint8, s katakv.Slot, creation katakv.Revision) []byte {
	return binary.BigEndian.AppendUint64(appendSlotKey(dst, prefixPart, database, s), uint64(creation))
}

// appendPartKey appends the engine key of one part of the long string that was created at the revision creation.
func appendPartKey(dst []byte, database uint8, s katakv.Slot, creation katakv.Revision, number uint32) []byte {
	return binary.BigEndian.AppendUint32(appendCreation(dst, database, s, creation), number)
}

func metaKey(shard katakv.ShardID, sub byte) []byte {
	key := make([]byte, metaKeyBytes)
	putMetaKey(key, shard, sub)
	return key
}

func putMetaKey(dst []byte, shard katakv.ShardID, sub byte) {
	dst[0] = prefixMeta
	binary.BigEndian.PutUint64(dst[1:], uint64(shard))
	dst[9] = sub
}

// slotSpan returns the span of all keys with a prefix in the slots of r. Slots end below 16384, so Last+1 never
// overflows.
func slotSpan(prefix byte, r slot.Range) engine.Span {
	start := binary.BigEndian.AppendUint16([]byte{prefix}, uint16(r.First))
	end := binary.BigEndian.AppendUint16([]byte{prefix}, uint16(r.Last)+1)
	return engine.Span{Start: start, End: end}
}

func metaSpan(shard katakv.ShardID) engine.Span {
	return engine.Span{Start: metaKey(shard, 0), End: append(metaKey(shard, 0xff), 0)}
}

// spans returns the spans, ascending, of everything that a replica of shard stores. slots is nil for the meta shard.
func spans(shard katakv.ShardID, slots *slot.Range) []engine.Span {
	if slots == nil {
		return []engine.Span{metaSpan(shard)}
	}
	all := append(slotSpans(*slots), historySpan(shard), metaSpan(shard))
	slices.SortFunc(all, func(a, b engine.Span) int { return bytes.Compare(a.Start, b.Start) })
	return all
}

// slotSpans returns the spans of everything that is stored for some slots, ascending.
func slotSpans(slots slot.Range) []engine.Span {
	all := make([]engine.Span, 0, len(slotPrefixes)+1)
	for _, prefix := range slotPrefixes {
		all = append(all, slotSpan(prefix, slots))
	}
	return all
}

// DeleteShard adds to b the deletion of everything that a replica of shard stores, including its Meta. slots is nil for
// the meta shard.
func DeleteShard(b engine.Batch, shard katakv.ShardID, slots *slot.Range) {
	for _, span := range spans(shard, slots) {
		b.DeleteRange(span)
	}
}

// FirstKey returns the first engine key in r that belongs to a shard with these slots, its Meta included, or nil if
// there is none.
func FirstKey(r engine.Reader, shard katakv.ShardID, slots *slot.Range) (first []byte, err error) {
	for _, span := range spans(shard, slots) {
		err := r.Scan(span, func(key, _ []byte) bool {
			first = append([]byte{}, key...)
			return false
		})
		if err != nil || first != nil {
			return first, err
		}
	}
	return nil, nil
}
