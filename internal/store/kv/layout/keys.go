package layout

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
)

// The keys of an engine. The first byte says what a key holds. In all but 'h', 'm' and 'n' keys the slot comes next, so
// a shard's data lies in a few spans, and a split moves no bytes. Numbers are big endian, so that they sort.
//
//	'c' slot(u16) creation(u64) name         a subkey of a collection, or a chunk of a long string, named by number(u32)
//	'd' slot(u16) request id                 a remembered request
//	'e' slot(u16) until(u64) request id      when to forget that request
//	'h' shard(u64) index(u64)                a block of the shard's history of changes
//	'k' slot(u16) key                        a record
//	'm' shard(u64) 0                         the replica's Meta
//	'm' shard(u64) 1                         the cluster map, in the meta shard only
//	'm' shard(u64) 2                         the shard's Timelines
//	'm' shard(u64) 3                         how far the shard has applied a primary cluster's changes; see package kv
//	'n' shard(u64) ...                       dirty keys, for this node's search indexes; see package dirtykeys
//	't' slot(u16) ...                        transactions over several slots; see package locks
//	'u' shard(u64) ...                       this node's cached key counts; see kv/saved_key_counts.go
//	'x' slot(u16) expireAt(u64) key          an expiry marker: when the key expires, or fields of its hash
//
// The value of an expiry marker is empty for a record without subkeys, 1 for a record that may have subkeys, and 2 if
// only fields of the hash expire.
//
// Keys of the other databases begin with the capital letter, and have the number of the database (one byte) after the
// slot, so that a few ranges hold a whole database. Their records also have the CRC-32C of the client's key before that
// key, so that a walk over all keys can continue from a number.
const (
	PrefixSubkey      = 'c'
	PrefixRequest     = 'd'
	PrefixForget      = 'e'
	PrefixHistory     = 'h'
	PrefixRecord      = 'k'
	PrefixMeta        = 'm'
	PrefixDirtyKey    = 'n'
	PrefixTransaction = 't'
	PrefixKeyCounts   = 'u'
	PrefixExpiry      = 'x'

	// Capital is subtracted from a prefix of database 0 to get the prefix of the other databases.
	Capital = 'a' - 'A'

	SubMeta      = 0
	SubMap       = 1
	SubTimelines = 2
	SubStandby   = 3

	SlotKeyBytes    = 3  // a prefix and a slot
	MetaKeyBytes    = 10 // a prefix, a shard and a sub byte
	HistoryKeyBytes = 17 // a prefix, a shard and an index
	// DatabaseKeyBytes is the length of what precedes the client's key in a record's key, in databases other than 0: a
	// prefix, a slot, the database and a CRC-32C.
	DatabaseKeyBytes = SlotKeyBytes + 1 + crc32.Size
	CreationBytes    = SlotKeyBytes + 8 // length before the name in a subkey's key, in database 0; one more in others
)

// slotPrefixes are all prefixes that are followed by a slot, ascending.
var slotPrefixes = []byte{
	PrefixSubkey - Capital, PrefixRequest - Capital, PrefixForget - Capital, PrefixRecord - Capital,
	PrefixExpiry - Capital,
	PrefixSubkey, PrefixRequest, PrefixForget, PrefixRecord, PrefixTransaction, PrefixExpiry,
}

// AppendSlotKey appends the common beginning of all keys with a prefix, a database and a slot. prefix is that of
// database 0.
func AppendSlotKey(dst []byte, prefix, database byte, s katakv.Slot) []byte {
	if database == 0 {
		return append(dst, prefix, byte(s>>8), byte(s))
	}
	return append(dst, prefix-Capital, byte(s>>8), byte(s), database)
}

// AppendRecordKey appends the engine key of a record, given the client's key.
func AppendRecordKey(dst []byte, database byte, key []byte) []byte {
	return AppendRecordKeyAt(dst, database, slot.In(database, key), key)
}

// AppendRecordKeyAt is AppendRecordKey for a key whose slot the caller already knows. In databases other than 0, a CRC
// of the client's key precedes that key. Their records thus sort by a number, which can serve as the cursor of a scan.
func AppendRecordKeyAt(dst []byte, database byte, s katakv.Slot, key []byte) []byte {
	dst = AppendSlotKey(dst, PrefixRecord, database, s)
	if database != 0 {
		dst = binary.BigEndian.AppendUint32(dst, crc32.Checksum(key, Castagnoli))
	}
	return append(dst, key...)
}

// Castagnoli is the table for the CRC-32C of keys.
var Castagnoli = crc32.MakeTable(crc32.Castagnoli)

// AppendExpiryKey appends the engine key of an expiry marker.
func AppendExpiryKey(dst []byte, database byte, expireAt int64, key []byte) []byte {
	dst = AppendSlotKey(dst, PrefixExpiry, database, slot.In(database, key))
	return append(binary.BigEndian.AppendUint64(dst, uint64(expireAt)), key...)
}

// The value of an expiry marker is empty, or one of these bytes.
const (
	// SubkeysMarker says that the record may have subkeys, which must be deleted with it.
	SubkeysMarker = 1
	// FieldsMarker stands for fields of a hash. It stays when the hash is deleted or changed, so that writes need not
	// look for it. It only says when to look at the key.
	FieldsMarker = 2
)

// IsFieldsMarker reports whether the value of an expiry marker is [FieldsMarker].
func IsFieldsMarker(value []byte) bool { return len(value) == 1 && value[0] == FieldsMarker }

// SplitExpiryKey decodes the engine key of an expiry marker, which is an entry of the index that finds keys by their
// expiry time. The returned client's key aliases key.
func SplitExpiryKey(key []byte) (database byte, expireAt int64, client []byte, err error) {
	head := SlotKeyBytes
	// Databases other than 0 have the capital prefix, and their number after the slot.
	if len(key) > head && key[0] != PrefixExpiry {
		database = key[head]
		head++
	}
	if len(key) < head+8 {
		return 0, 0, nil, fmt.Errorf("malformed expiry key %x", key)
	}
	return database, int64(binary.BigEndian.Uint64(key[head:])), key[head+8:], nil
}

// AppendSubkeyPrefix appends the common beginning of the keys of all subkeys of one string or collection, which was
// created at the revision creation.
func AppendSubkeyPrefix(dst []byte, database uint8, s katakv.Slot, creation katakv.Revision) []byte {
	return binary.BigEndian.AppendUint64(AppendSlotKey(dst, PrefixSubkey, database, s), uint64(creation))
}

// AppendChunkKey appends the engine key of one chunk of the long string that was created at the revision creation.
func AppendChunkKey(dst []byte, database uint8, s katakv.Slot, creation katakv.Revision, number uint32) []byte {
	return binary.BigEndian.AppendUint32(AppendSubkeyPrefix(dst, database, s, creation), number)
}

// MetaKey returns the engine key of one of a shard's own records, such as [SubMeta].
func MetaKey(shard katakv.ShardID, sub byte) []byte {
	return AppendMetaKey(make([]byte, 0, MetaKeyBytes), shard, sub)
}

// AppendMetaKey appends a [MetaKey].
func AppendMetaKey(dst []byte, shard katakv.ShardID, sub byte) []byte {
	return append(binary.BigEndian.AppendUint64(append(dst, PrefixMeta), uint64(shard)), sub)
}

// PrefixOf returns the prefix that an engine key would have in database 0.
func PrefixOf(key []byte) byte { return key[0] | Capital }

// IsRecordKey reports whether an engine key is that of a record.
func IsRecordKey(key []byte) bool { return PrefixOf(key) == PrefixRecord }

// IsScriptKey reports whether the engine key of a record, or the start of a range of them, is in the script cache.
func IsScriptKey(key []byte) bool { return len(key) > SlotKeyBytes && DatabaseOf(key) == slot.Scripts }

// IsSubkey reports whether an engine key is that of a subkey of a collection or long string.
func IsSubkey(key []byte) bool { return PrefixOf(key) == PrefixSubkey }

// ClientKey returns the client's key from a valid engine key of a record.
func ClientKey(key []byte) []byte { return key[recordKeyHeadBytes(key):] }

func recordKeyHeadBytes(key []byte) int {
	if key[0] == PrefixRecord {
		return SlotKeyBytes
	}
	return DatabaseKeyBytes
}

// SplitRecordKey returns the database and the client's key from the engine key of a record.
func SplitRecordKey(key []byte) (database uint8, client []byte, err error) {
	if len(key) < recordKeyHeadBytes(key) {
		return 0, nil, fmt.Errorf("record key %x is truncated", key)
	}
	return DatabaseOf(key), ClientKey(key), nil
}

// Databases is the number of databases that clients can see.
const Databases = slot.Single + 1

// DatabaseOf returns the database of an engine key whose prefix is followed by a slot.
func DatabaseOf(key []byte) uint8 {
	if key[0] >= 'a' {
		return 0
	}
	return key[SlotKeyBytes]
}

// SlotOf returns the slot in an engine key.
func SlotOf(key []byte) katakv.Slot { return katakv.Slot(binary.BigEndian.Uint16(key[1:])) }

// ValueID names a long string or collection, as the keys of its subkeys do.
type ValueID struct {
	Database uint8
	Slot     katakv.Slot
	Creation katakv.Revision
}

// Span returns the span of the subkeys of a collection or long string. Its start is the prefix of their keys.
func (of ValueID) Span() engine.Span {
	return engine.Span{
		Start: AppendSubkeyPrefix(nil, of.Database, of.Slot, of.Creation),
		End:   AppendSubkeyPrefix(nil, of.Database, of.Slot, of.Creation+1),
	}
}

// Subkeys returns the engine keys of a value's subkeys that follow from its record, and the span that has all others.
// That is the zero span if there are none.
func (r *Record) Subkeys(of ValueID) (known [][]byte, others engine.Span) {
	if r.Written > 0 {
		others = of.Span()
	}
	if r.Kind != KindLong {
		return nil, others
	}
	for n := range int(r.Chunks()) {
		known = append(known, of.ChunkKey(nil, n))
	}
	if r.Written > 0 {
		others.Start = of.PageKey(nil, 0)
	}
	return known, others
}

// SplitSubkey returns to which string or collection a subkey belongs, and the rest of its key.
func SplitSubkey(key []byte) (of ValueID, name []byte) {
	head := SubkeyPrefixBytes(key)
	return ValueID{DatabaseOf(key), SlotOf(key), katakv.Revision(binary.BigEndian.Uint64(key[head-8:]))}, key[head:]
}

// SubkeyPrefixBytes returns the length of what precedes the name in the engine key of a subkey.
func SubkeyPrefixBytes(key []byte) int {
	if key[0] == PrefixSubkey {
		return CreationBytes
	}
	return CreationBytes + 1
}

// HistoryKey returns the key of the block of a shard's history that begins at an index.
func HistoryKey(shard katakv.ShardID, first katakv.Index) []byte {
	key := append(make([]byte, 0, HistoryKeyBytes), PrefixHistory)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(key, uint64(shard)), uint64(first))
}

// SlotSpan returns the span of all keys with a prefix in the slots of r. Slots end below 16384, so Last+1 never
// overflows.
func SlotSpan(prefix byte, r slot.Range) engine.Span {
	start := binary.BigEndian.AppendUint16([]byte{prefix}, uint16(r.First))
	end := binary.BigEndian.AppendUint16([]byte{prefix}, uint16(r.Last)+1)
	return engine.Span{Start: start, End: end}
}

// DatabaseSpan returns the span of all keys with a prefix in a database other than 0. prefix is that of database 0.
func DatabaseSpan(prefix, database byte, home katakv.Slot) engine.Span {
	return engine.Span{
		Start: AppendSlotKey(nil, prefix, database, home), End: AppendSlotKey(nil, prefix, database+1, home),
	}
}

// DatabaseIn returns the span of all keys with a prefix in a database, within the slots of a shard.
func DatabaseIn(slots slot.Range, prefix, database byte) engine.Span {
	if database == 0 {
		return SlotSpan(prefix, slots)
	}
	return DatabaseSpan(prefix, database, slot.In(database, nil))
}

// RecordSpans returns the spans of the records of all databases in some slots, ascending.
func RecordSpans(slots slot.Range) [2]engine.Span {
	return [2]engine.Span{SlotSpan(PrefixRecord-Capital, slots), SlotSpan(PrefixRecord, slots)}
}

func metaSpan(shard katakv.ShardID) engine.Span {
	return engine.Span{Start: MetaKey(shard, 0), End: append(MetaKey(shard, 0xff), 0)}
}

// HistorySpan returns the span of the whole history of a shard. No index is as large as its end.
func HistorySpan(shard katakv.ShardID) engine.Span {
	return engine.Span{Start: HistoryKey(shard, 0), End: HistoryKey(shard, 1<<64-1)}
}

// DirtyKeySpan returns the span of a shard's dirty keys. They differ between replicas, so [ShardSpans] leaves them out.
func DirtyKeySpan(shard katakv.ShardID) engine.Span {
	start := binary.BigEndian.AppendUint64([]byte{PrefixDirtyKey}, uint64(shard))
	return engine.Span{Start: start, End: append(bytes.Clone(start), 0xff)}
}

// KeyCountsHeadKey returns the key of the record that says which of a shard's saved key counts are valid. Those differ
// between replicas, so [ShardSpans] leaves them out.
func KeyCountsHeadKey(shard katakv.ShardID) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 14), PrefixKeyCounts), uint64(shard))
}

// KeyCountsKey returns the key of one part of the saved key counts of a database.
func KeyCountsKey(shard katakv.ShardID, database uint8, part int) []byte {
	return binary.BigEndian.AppendUint32(append(KeyCountsHeadKey(shard), database), uint32(part))
}

// ShardSpans returns the ranges of engine keys, ascending, that hold the replicated state of a shard: the data of its
// slots, its change log and its metadata. Snapshots and checksums cover exactly these. slots is nil for the meta shard,
// which has only metadata.
func ShardSpans(shard katakv.ShardID, slots *slot.Range) []engine.Span {
	if slots == nil {
		return []engine.Span{metaSpan(shard)}
	}
	all := append(SlotSpans(*slots), HistorySpan(shard), metaSpan(shard))
	slices.SortFunc(all, func(a, b engine.Span) int { return bytes.Compare(a.Start, b.Start) })
	return all
}

// WithoutHistory removes the span of the history, in place.
func WithoutHistory(spans []engine.Span) []engine.Span {
	return slices.DeleteFunc(spans, func(s engine.Span) bool { return s.Start[0] == PrefixHistory })
}

// SlotSpans returns the spans of everything that is stored for some slots, ascending.
func SlotSpans(slots slot.Range) []engine.Span {
	all := make([]engine.Span, 0, len(slotPrefixes)+1)
	for _, prefix := range slotPrefixes {
		all = append(all, SlotSpan(prefix, slots))
	}
	return all
}

// DeleteShard adds to b the deletion of everything that a replica of shard stores, including its Meta. slots is nil for
// the meta shard.
func DeleteShard(b engine.Batch, shard katakv.ShardID, slots *slot.Range) {
	keyCounts := engine.Span{Start: KeyCountsHeadKey(shard), End: append(KeyCountsHeadKey(shard), 0xff)}
	for _, span := range append(ShardSpans(shard, slots), DirtyKeySpan(shard), keyCounts) {
		b.DeleteRange(span)
	}
}

// DeleteSlots adds to b the deletion of everything in some slots.
func DeleteSlots(b engine.Batch, slots slot.Range) {
	for _, span := range SlotSpans(slots) {
		b.DeleteRange(span)
	}
}

// ScanAll calls visit for each key in a span, and stops at the first error.
func ScanAll(r engine.Reader, span engine.Span, visit func(key, value []byte) error) error {
	var failure error
	err := r.Scan(span, func(key, value []byte) bool {
		failure = visit(key, value)
		return failure == nil
	})
	return errors.Join(err, failure)
}
