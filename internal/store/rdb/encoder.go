package rdb

import (
	"cmp"
	"encoding/binary"
	"math"
	"strconv"
)

// Encoder encodes a value, in the encoding that the oldest versions of Redis read. The zero value builds a DUMP
// payload, and that of [Writer.Key] writes to a file. The caller begins with the method of the value's type, and adds
// exactly as many elements as it has announced there.
type Encoder struct {
	data []byte
	file *Writer // nil for a payload
	// firstExpiry is the earliest expiry of a field; zero if none expires.
	firstExpiry int64
}

// NewString returns the Encoder of a string, which is complete.
func NewString(value []byte) *Encoder {
	return (&Encoder{data: make([]byte, 0, len(value)+MaxOverhead)}).String(value)
}

// NewList returns the Encoder of a list with n elements.
func NewList(n int) *Encoder { return new(Encoder).List(n) }

// NewSet returns the Encoder of a set with n members.
func NewSet(n int) *Encoder { return new(Encoder).Set(n) }

// NewHash returns the Encoder of a hash with n fields that never expire.
func NewHash(n int) *Encoder { return new(Encoder).Hash(n, 0) }

// NewSortedSet returns the Encoder of a sorted set with n members.
func NewSortedSet(n int) *Encoder { return new(Encoder).SortedSet(n) }

// String encodes a whole string.
func (e *Encoder) String(value []byte) *Encoder {
	e.begin(StringForm)
	e.Text(value)
	return e
}

// List begins a list with n elements.
func (e *Encoder) List(n int) *Encoder { return e.collection(formList, n) }

// Set begins a set with n members.
func (e *Encoder) Set(n int) *Encoder { return e.collection(formSet, n) }

// SortedSet begins a sorted set with n members: for each the caller adds it and its score.
func (e *Encoder) SortedSet(n int) *Encoder { return e.collection(formSortedSet, n) }

// Hash begins a hash with n fields, of which the first expires at firstExpiry, in milliseconds since 1970; 0 means that
// none does.
func (e *Encoder) Hash(n int, firstExpiry int64) *Encoder {
	switch e.firstExpiry = firstExpiry; {
	case firstExpiry == 0:
		return e.collection(formHash, n)
	case e.forValkey():
		return e.collection(valkeyExpiringHash, n)
	}
	e.begin(formExpiringHash)
	e.time(firstExpiry)
	e.length(uint64(n))
	return e
}

func (e *Encoder) forValkey() bool { return e.file != nil && e.file.Valkey }

func (e *Encoder) collection(form byte, n int) *Encoder {
	e.begin(form)
	e.length(uint64(n))
	return e
}

func (e *Encoder) begin(form byte) {
	if e.data = append(e.data, form); e.file != nil {
		e.file.beginValue(form)
	}
}

// Text adds an element, a member, or the name or value of a field.
func (e *Encoder) Text(text []byte) {
	compressed := e.file.compressed(text)
	if compressed != nil {
		e.data = append(e.data, textLZF)
		e.length(uint64(len(compressed)))
		e.length(uint64(len(text)))
		e.raw(compressed)
		return
	}
	if len(text) > maxNumberText {
		e.length(uint64(len(text)))
		e.raw(text)
		return
	}
	e.data = appendText(e.data, text)
	e.raw(nil)
}

// raw adds encoded bytes. In a file, they are written once they fill the buffer.
func (e *Encoder) raw(data []byte) {
	if e.file == nil || len(e.data)+len(data) < writeBytes {
		e.data = append(e.data, data...)
		return
	}
	e.file.flush()
	e.file.write(data)
}

// Score adds the score of a member.
func (e *Encoder) Score(score float64) {
	e.data = binary.LittleEndian.AppendUint64(e.data, math.Float64bits(score))
}

// Field adds a field of a hash. expireAt is in milliseconds since 1970; 0 means never. Redis stores it before the
// field, as the distance from the hash's first expiry plus one, which keeps 0 free for never. Valkey stores it after
// the field.
func (e *Encoder) Field(name, value []byte, expireAt int64) {
	if e.firstExpiry != 0 && !e.forValkey() {
		after := uint64(0)
		if expireAt != 0 {
			after = uint64(expireAt-e.firstExpiry) + 1
		}
		e.length(after)
	}
	e.Text(name)
	e.Text(value)
	if e.firstExpiry != 0 && e.forValkey() {
		e.time(cmp.Or(expireAt, -1))
	}
}

// Payload returns the reply of DUMP: the value, an RDB version and a checksum. The version is the lowest that has the
// value's encoding, because Redis rejects versions above its own. Nothing may be added afterwards.
func (e *Encoder) Payload() []byte {
	version, later := laterVersions[e.data[0]]
	if !later {
		version = dumpVersion
	}
	return Seal(e.data, version)
}

// The first bytes of lengths, and of strings that are written as numbers or compressed.
const (
	length32, length64                 = 0x80, 0x81
	textInt8, textInt16, textInt32     = 0xc0, 0xc1, 0xc2
	textLZF                            = 0xc3
	maxNumberText                  int = 11 // of the longest number that is written as one
)

// appendText appends an RDB string. Like Redis, it stores the text of an integer of up to 32 bits as that integer,
// which is shorter. It never compresses.
func appendText(dst, text []byte) []byte {
	n, ok := int64(0), false
	if len(text) <= maxNumberText {
		n, ok = parseInt(text)
	}
	switch {
	case ok && n == int64(int8(n)):
		return append(dst, textInt8, byte(n))
	case ok && n == int64(int16(n)):
		return binary.LittleEndian.AppendUint16(append(dst, textInt16), uint16(n))
	case ok && n == int64(int32(n)):
		return binary.LittleEndian.AppendUint32(append(dst, textInt32), uint32(n))
	}
	return append(appendLength(dst, uint64(len(text))), text...)
}

// appendLength appends n in RDB's variable-length encoding, in the shortest form: 6 or 14 bits after a prefix of two
// bits, or a marker byte and 32 or 64 bits.
func appendLength(dst []byte, n uint64) []byte {
	switch {
	case n < 1<<6:
		return append(dst, byte(n))
	case n < 1<<14:
		return binary.BigEndian.AppendUint16(dst, 1<<14|uint16(n))
	}
	if n > math.MaxUint32 {
		return binary.BigEndian.AppendUint64(append(dst, length64), n)
	}
	return binary.BigEndian.AppendUint32(append(dst, length32), uint32(n))
}

// maxIntBytes is the length of the longest int64, with its sign.
const maxIntBytes = 20

// parseInt parses a decimal integer in canonical form. It rejects texts such as "007" and "+7": a string may be stored
// as a number only if formatting that number gives the same bytes back.
func parseInt(text []byte) (int64, bool) {
	if len(text) == 0 || len(text) > maxIntBytes || text[0] != '-' && (text[0] < '0' || text[0] > '9') {
		return 0, false
	}
	n, err := strconv.ParseInt(string(text), 10, 64)
	var buffer [maxIntBytes]byte
	return n, err == nil && string(strconv.AppendInt(buffer[:0], n, 10)) == string(text)
}
