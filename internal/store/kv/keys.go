package kv

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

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

	slotKeyBytes    = 3  // a prefix and a slot
	metaKeyBytes    = 10 // a prefix, a shard and a sub byte
	historyKeyBytes = 17 // a prefix, a shard and an index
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

// AppendPartPrefix appends the common beginning of the keys of all parts of one string or collection, which was created
// at the revision creation.
func AppendPartPrefix(dst []byte, database uint8, s katakv.Slot, creation katakv.Revision) []byte {
	return binary.BigEndian.AppendUint64(appendSlotKey(dst, prefixPart, database, s), uint64(creation))
}

// appendPartKey appends the engine key of one part of the long string that was created at the revision creation.
func appendPartKey(dst []byte, database uint8, s katakv.Slot, creation katakv.Revision, number uint32) []byte {
	return binary.BigEndian.AppendUint32(AppendPartPrefix(dst, database, s, creation), number)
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

// prefixOf returns the prefix that an engine key would have in database 0.
func prefixOf(key []byte) byte { return key[0] | capital }

// isRecordKey reports whether an engine key is that of a record.
func isRecordKey(key []byte) bool { return prefixOf(key) == prefixRecord }

// isPart reports whether an engine key is that of a part of a collection or long string.
func isPart(key []byte) bool { return prefixOf(key) == prefixPart }

// clientKey returns the client's key from a valid engine key of a record.
func clientKey(key []byte) []byte { return key[recordKeyHeadBytes(key):] }

func recordKeyHeadBytes(key []byte) int {
	if key[0] == prefixRecord {
		return slotKeyBytes
	}
	return databaseKeyBytes
}

// SplitRecordKey returns the database and the client's key from the engine key of a record.
func SplitRecordKey(key []byte) (database uint8, client []byte, err error) {
	if len(key) < recordKeyHeadBytes(key) {
		return 0, nil, fmt.Errorf("record key %x is truncated", key)
	}
	return databaseOf(key), clientKey(key), nil
}

// databases is the number of databases that clients can see.
const databases = slot.Single + 1

// databaseOf returns the database of an engine key whose prefix is followed by a slot.
func databaseOf(key []byte) uint8 {
	if key[0] >= 'a' {
		return 0
	}
	return key[slotKeyBytes]
}

// slotOf returns the slot in an engine key.
func slotOf(key []byte) katakv.Slot { return katakv.Slot(binary.BigEndian.Uint16(key[1:])) }

// ValueID names a long string or collection, as the keys of its parts do.
type ValueID struct {
	database uint8
	slot     katakv.Slot
	creation katakv.Revision
}

// span returns the span of the parts of a collection or long string. Its start is the prefix of their keys.
func (of ValueID) span() engine.Span {
	return engine.Span{
		Start: AppendPartPrefix(nil, of.database, of.slot, of.creation),
		End:   AppendPartPrefix(nil, of.database, of.slot, of.creation+1),
	}
}

// SplitPartKey returns to which string or collection a part belongs, and the rest of its key.
func SplitPartKey(key []byte) (of ValueID, name []byte) {
	head := partPrefixBytes(key)
	return ValueID{databaseOf(key), slotOf(key), katakv.Revision(binary.BigEndian.Uint64(key[head-8:]))}, key[head:]
}

// partPrefixBytes returns the length of what precedes the name in the engine key of a part.
func partPrefixBytes(key []byte) int {
	if key[0] == prefixPart {
		return creationBytes
	}
	return creationBytes + 1
}

// historyKey returns the key of the block of a shard's history that begins at an index.
func historyKey(shard katakv.ShardID, first katakv.Index) []byte {
	key := append(make([]byte, 0, historyKeyBytes), prefixHistory)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(key, uint64(shard)), uint64(first))
}
