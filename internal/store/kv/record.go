package kv

import (
	"encoding/binary"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	_ "github.com/katakv/katakv/internal/store/command/catalog" // installs the command table
)

// A record is the value under a 'k' key:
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
// any length like this. Kind 1 is a long string. Its payload is the length and the revision at which it was created
// (u64 each, big endian). The value lies in parts of partBytes, whose engine keys contain that revision, so a change of
// one byte writes one part only.
//
// Any other kind is the [command.Type] of a collection:
//
//	+---------------+---------------+---------+------+
//	| creation, u64 | elements, u32 | written | head |
//	| 8 B           | 4 B           | 1 B     | rest |
//	+---------------+---------------+---------+------+
//
// The data type decides what the head and the parts hold. The engine keys of the parts contain the
// creation, too. Written counts how often a part was written since the creation, and stops at manyParts. It decides how
// the parts are deleted with the collection: one by one, or all in one range.
const (
	recordVersion     = 1
	recordHeaderBytes = 18

	kindString = 0
	kindLong   = 1
	kindHash   = byte(command.TypeHash) // the only type whose elements expire

	// partBytes is the length of a part, and the longest string that is stored in its record. Larger parts would make
	// small changes dearer, since a change writes half a part on average; smaller ones would cost more reads, one for
	// each part.
	partBytes = 32 << 10

	longPayloadBytes = 16

	// collectionBytes is the length of what precedes the head in the payload of a collection.
	collectionBytes = 13
	// manyParts is the number of parts from which on they are deleted as a range. On Pebble, that is cheaper
	// than single deletions from about a hundred keys on.
	manyParts = 101

	// unfinished is the expiry time of a collection whose last piece is still to come. It makes the collection count as
	// expired, so that nobody sees it. There is no expiry note, so it is not deleted either.
	unfinished = 1
	// maxPosition is the highest position that a revision can hold. All further records of an entry share it. They are
	// small and of one request, of which others see only the last write of a key, so they need no position of their
	// own. The evaluator refuses all others.
	maxPosition = katakv.MaxCommandArgs - 1
	// renameMarkCreation is the creation revision, which no value has, under which an entry logs the source of a rename
	// for logical decoding. It deletes a part whose name is the real creation revision (u64) and the source key.
	renameMarkCreation katakv.Revision = 0
)

// valueType returns the type that commands see.
func (r *record) valueType() command.Type { return max(command.Type(r.kind), command.TypeString) }

// dataType returns the definition of that type.
func (r *record) dataType() *command.DataType { return r.valueType().DataType() }

// kindOf returns the kind of the records of a collection type.
func kindOf(t command.Type) byte { return byte(t) }

// record is a decoded record. Its payload aliases the encoded form.
type record struct {
	kind     byte
	revision katakv.Revision
	payload  []byte
	size     int             // length of the string, or number of elements
	creation katakv.Revision // of a long string or a collection, else zero
	expireAt int64           // by the shard's time, ms; 0 means never
	written  byte            // writes of parts, up to manyParts; for a collection, whose payload here is its head
}

// isCollection reports whether the record is of a collection: any type but the string.
func (r *record) isCollection() bool { return r.kind > kindLong }

// mayHaveParts reports whether the record may have parts, which are stored under keys of their own.
func (r *record) mayHaveParts() bool { return r.kind == kindLong || r.written > 0 }

// bytes returns the length of the encoded record.
func (r *record) bytes() int {
	if r.isCollection() {
		return recordHeaderBytes + collectionBytes + len(r.payload)
	}
	return recordHeaderBytes + len(r.payload)
}

// stringRecord returns the record of a string that is stored in the record itself.
func stringRecord(revision katakv.Revision, value []byte) record {
	return record{kind: kindString, revision: revision, payload: value, size: len(value)}
}

// longRecord returns the record of a long string, which is stored in parts.
func longRecord(revision, creation katakv.Revision, size int) record {
	payload := binary.BigEndian.AppendUint64(nil, uint64(size))
	payload = binary.BigEndian.AppendUint64(payload, uint64(creation))
	return record{kind: kindLong, revision: revision, payload: payload, size: size, creation: creation}
}

// parts returns the number of parts of a long string.
func (r *record) parts() uint32 { return uint32((r.size + partBytes - 1) / partBytes) }

func appendRecord(dst []byte, r *record) []byte {
	dst = append(dst, recordVersion<<4|r.kind, 0)
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.expireAt))
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.revision))
	if r.isCollection() {
		dst = binary.BigEndian.AppendUint64(dst, uint64(r.creation))
		dst = append(binary.BigEndian.AppendUint32(dst, uint32(r.size)), r.written)
	}
	return append(dst, r.payload...)
}

func decodeRecord(data []byte) (record, error) {
	if len(data) < recordHeaderBytes {
		return record{}, fmt.Errorf("record of %d bytes, shorter than its header", len(data))
	}
	r := record{
		kind: data[0] & 0xf, expireAt: int64(binary.BigEndian.Uint64(data[2:])),
		revision: katakv.Revision(binary.BigEndian.Uint64(data[10:])), payload: data[recordHeaderBytes:],
	}
	if data[0]>>4 != recordVersion || r.isCollection() && r.dataType() == nil || data[1] != 0 {
		return record{}, fmt.Errorf("record of version and kind %#x, flags %#x: a newer version wrote it",
			data[0], data[1])
	}
	r.size = len(r.payload)
	switch {
	case r.kind == kindString:
	case r.isCollection():
		if len(r.payload) < collectionBytes {
			return record{}, fmt.Errorf("record of a collection with %d bytes", len(r.payload))
		}
		r.creation, r.size =
			katakv.Revision(binary.BigEndian.Uint64(r.payload)), int(binary.BigEndian.Uint32(r.payload[8:]))
		r.written, r.payload = r.payload[12], r.payload[collectionBytes:]
	default:
		if len(r.payload) != longPayloadBytes {
			return record{}, fmt.Errorf("record of a long string with %d bytes", len(r.payload))
		}
		size := binary.BigEndian.Uint64(r.payload)
		if size > katakv.MaxValueBytes {
			return record{}, fmt.Errorf("record of a string of %d bytes", size)
		}
		r.size, r.creation = int(size), katakv.Revision(binary.BigEndian.Uint64(r.payload[8:]))
	}
	return r, nil
}

// isLarge reports whether the parts of a record are deleted as one range, whatever their size.
func (r *record) isLarge() bool {
	return r.written == manyParts || r.kind == kindLong && r.parts() >= manyParts
}

func (r *record) hasEdits() bool { return r.dataType().Journaled }

// NextFieldExpiry returns when the next field of a hash expires; zero if none does, or if the record is no hash.
func NextFieldExpiry(r *record) int64 {
	if r.kind != kindHash {
		return 0
	}
	return collection.NextExpiry(r.payload)
}

// valueID identifies the parts of a record that is stored in a database and slot.
func (r *record) valueID(database uint8, s katakv.Slot) ValueID {
	return ValueID{database, s, r.creation}
}

// expiredAt reports whether the record has expired at a time of the shard.
func (r *record) expiredAt(now int64) bool { return r.expireAt != 0 && r.expireAt <= now }

// joinParts returns the bytes of a long string between two positions. read returns one of its parts, or nil.
func joinParts(from, to int, read func(number int) []byte) ([]byte, error) {
	value := make([]byte, 0, to-from)
	for at := from; at < to; {
		part, begin := read(at/partBytes), at%partBytes
		end := min(begin+to-at, partBytes)
		if len(part) < end {
			return nil, ShortPartError(at/partBytes, len(part), end)
		}
		value = append(value, part[begin:end]...)
		at += end - begin
	}
	return value, nil
}

func ShortPartError(number, size, want int) error {
	return fmt.Errorf("part %d of a long string has %d bytes, not %d", number, size, want)
}
