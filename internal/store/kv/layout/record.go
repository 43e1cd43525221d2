package layout

import (
	"encoding/binary"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	_ "github.com/katakv/katakv/internal/store/command/catalog" // installs the command table
)

// A Record is the value under a 'k' key:
//
//	+--------------+-------+------------------+------------------+---------+
//	| version|kind | flags | expireAt ms, u64 | revision, u64    | payload |
//	| 4 + 4 bits   | 1 B   | 8 B big endian   | 8 B big endian   | rest    |
//	+--------------+-------+------------------+------------------+---------+
//
// expireAt is the time at which the record expires, by the shard's clock for keys ([Stamp.Time]), or 0 if it never
// does. The revision holds the index and position of the last write.
//
// The payload depends on the kind. Kind 0 is a string, and the payload is its value. Older releases wrote strings of
// any length like this. Kind 1 is a long string: see long_string.go. Its value is in subkeys: engine records of
// their own, whose keys contain the revision at which the string was created.
//
// Any other kind is the [command.Type] of a collection:
//
//	+---------------+---------------+---------+------+
//	| creation, u64 | elements, u32 | written | head |
//	| 8 B           | 4 B           | 1 B     | rest |
//	+---------------+---------------+---------+------+
//
// The data type decides what the head and the subkeys hold. The engine keys of the subkeys contain the creation, too.
// Written counts how often a subkey was written since the creation, and stops at ManySubkeys. It decides how the
// subkeys are deleted with the collection: one by one, or all in one range.
const (
	recordVersion     = 1
	RecordHeaderBytes = 18

	KindString = 0
	KindLong   = 1
	KindHash   = byte(command.TypeHash) // the only type whose elements expire

	// CollectionBytes is the length of what precedes the head in the payload of a collection.
	CollectionBytes = 13
	// ManySubkeys is the number of subkeys from which on they are deleted as a range. On Pebble, that is cheaper than
	// single deletions from about a hundred keys on.
	ManySubkeys = 101

	// Unfinished is the expiry time of a collection whose last chunk is still to come. It makes the collection count as
	// expired, so that no command sees it. There is no expiry marker, so it is not deleted either.
	Unfinished = 1
	// MaxPosition is the highest position that a revision can hold. All further records of an entry share it. They are
	// small and of one request, of which others see only the last write of a key, so they need no position of their
	// own. The evaluator refuses all others.
	MaxPosition = katakv.MaxCommandArgs - 1
	// RenameMarkCreation is the creation revision, which no value has, under which an entry logs the source of a rename
	// for logical decoding. It deletes a subkey whose name is the real creation revision (u64) and the source key.
	RenameMarkCreation katakv.Revision = 0
)

// ValueType returns the type that commands see.
func (r *Record) ValueType() command.Type { return max(command.Type(r.Kind), command.TypeString) }

// DataType returns the definition of that type.
func (r *Record) DataType() *command.DataType { return r.ValueType().DataType() }

// KindOf returns the kind of a type's records. For strings that is [KindString], whatever their length.
func KindOf(t command.Type) byte {
	if t == command.TypeString { // its number is that of KindLong
		return KindString
	}
	return byte(t)
}

// Record is a decoded record. Its payload aliases the encoded form.
type Record struct {
	Kind     byte
	Revision katakv.Revision
	Payload  []byte
	Size     int             // length of the string, or number of elements
	Creation katakv.Revision // of a long string or a collection, else zero
	ExpireAt int64           // by the shard's time, ms; 0 means never
	Written  byte            // a collection's subkey writes, or a long string's pages, up to ManySubkeys
}

// IsCollection reports whether the record is of a collection: any type but the string.
func (r *Record) IsCollection() bool { return r.Kind > KindLong }

// MayHaveSubkeys reports whether the record may have subkeys, which are stored under keys of their own.
func (r *Record) MayHaveSubkeys() bool { return r.Kind == KindLong || r.Written > 0 }

// Bytes returns the length of the encoded record.
func (r *Record) Bytes() int {
	if r.IsCollection() {
		return RecordHeaderBytes + CollectionBytes + len(r.Payload)
	}
	return RecordHeaderBytes + len(r.Payload)
}

// StringRecord returns the record of a string that is stored in the record itself.
func StringRecord(revision katakv.Revision, value []byte) Record {
	return Record{Kind: KindString, Revision: revision, Payload: value, Size: len(value)}
}

// AppendRecord appends the stored form of a key's record: format version and kind, a flags byte that is always zero,
// expiry time, revision and payload. A collection also has its creation revision, which locates its subkeys, its number
// of elements, and its count of subkey writes.
func AppendRecord(dst []byte, r *Record) []byte {
	dst = append(dst, recordVersion<<4|r.Kind, 0)
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.ExpireAt))
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.Revision))
	if r.IsCollection() {
		dst = binary.BigEndian.AppendUint64(dst, uint64(r.Creation))
		dst = append(binary.BigEndian.AppendUint32(dst, uint32(r.Size)), r.Written)
	}
	return append(dst, r.Payload...)
}

// DecodeRecord decodes the stored record of a key: a short string, the head of a collection, or the length and creation
// revision of a long string, whose bytes are in chunks. The payload aliases data. An unknown version, type or flag is
// reported as the format of a newer release.
func DecodeRecord(data []byte) (Record, error) {
	if len(data) < RecordHeaderBytes {
		return Record{}, fmt.Errorf("corrupt record: truncated header in %d bytes", len(data))
	}
	r := Record{
		Kind: data[0] & 0xf, ExpireAt: int64(binary.BigEndian.Uint64(data[2:])),
		Revision: katakv.Revision(binary.BigEndian.Uint64(data[10:])), Payload: data[RecordHeaderBytes:],
	}
	if data[0]>>4 != recordVersion || r.IsCollection() && r.DataType() == nil || data[1] != 0 {
		return Record{}, fmt.Errorf("record of version and kind %#x, flags %#x: unknown format; upgrade KataKV",
			data[0], data[1])
	}
	r.Size = len(r.Payload)
	switch {
	case r.Kind == KindString:
	case r.IsCollection():
		if len(r.Payload) < CollectionBytes {
			return Record{}, fmt.Errorf("corrupt collection record: truncated payload of %d bytes", len(r.Payload))
		}
		r.Creation, r.Size =
			katakv.Revision(binary.BigEndian.Uint64(r.Payload)), int(binary.BigEndian.Uint32(r.Payload[8:]))
		r.Written, r.Payload = r.Payload[12], r.Payload[CollectionBytes:]
	default:
		if err := r.decodeLong(); err != nil {
			return Record{}, err
		}
	}
	return r, nil
}

// IsLarge reports whether the subkeys of a record are deleted as one range, whatever their size.
func (r *Record) IsLarge() bool {
	return r.Written == ManySubkeys || r.Kind == KindLong && r.Chunks() >= ManySubkeys
}

// HasEdits reports whether changes of the value are journaled for change data capture.
func (r *Record) HasEdits() bool { return r.DataType().Journaled }

// NextFieldExpiry returns when the next field of a hash expires; zero if none does, or if the record is no hash.
func NextFieldExpiry(r *Record) int64 {
	if r.Kind != KindHash {
		return 0
	}
	return collection.NextExpiry(r.Payload)
}

// FieldTimeOffset returns what must be added to the expiry times in the subkeys of a hash; zero for other records.
func FieldTimeOffset(r *Record) int64 {
	if r.Kind != KindHash {
		return 0
	}
	return collection.TimeOffset(r.Payload)
}

// ValueID identifies the subkeys of a record that is stored in a database and slot.
func (r *Record) ValueID(database uint8, s katakv.Slot) ValueID {
	return ValueID{database, s, r.Creation}
}

// ExpiredAt reports whether the record has expired at a time of the shard.
func (r *Record) ExpiredAt(now int64) bool { return r.ExpireAt != 0 && r.ExpireAt <= now }
