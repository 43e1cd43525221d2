package rdb

import (
	"encoding/binary"
	"math"
	"strconv"
)

// Encoder builds a DUMP payload, in the encoding that the oldest versions of Redis read. The caller adds exactly as
// many elements as it has announced to the constructor.
type Encoder struct {
	data []byte
	// firstExpiry is the earliest expiry of a field.
	firstExpiry int64
}

// NewString returns the Encoder of a string, which is complete.
func NewString(value []byte) *Encoder {
	e := &Encoder{data: append(make([]byte, 0, len(value)+MaxOverhead), StringForm)}
	e.Text(value)
	return e
}

// NewList returns the Encoder of a list with n elements.
func NewList(n int) *Encoder { return &Encoder{data: appendLength([]byte{formList}, uint64(n))} }

// NewSet returns the Encoder of a set with n members.
func NewSet(n int) *Encoder { return &Encoder{data: appendLength([]byte{formSet}, uint64(n))} }

// NewHash returns the Encoder of a hash with n fields: for each the caller adds its name and its value.
func NewHash(n int) *Encoder { return &Encoder{data: appendLength([]byte{formHash}, uint64(n))} }

// NewExpiringHash returns the Encoder of a hash of which some fields expire, the first of them at firstExpiry, in
// milliseconds since 1970. Before each name the caller adds the expiry.
func NewExpiringHash(n int, firstExpiry int64) *Encoder {
	data := binary.LittleEndian.AppendUint64([]byte{formExpiringHash}, uint64(firstExpiry))
	return &Encoder{data: appendLength(data, uint64(n)), firstExpiry: firstExpiry}
}

// NewSortedSet returns the Encoder of a sorted set with n members: for each the caller adds it and its score.
func NewSortedSet(n int) *Encoder {
	return &Encoder{data: appendLength([]byte{formSortedSet}, uint64(n))}
}

// Text adds an element, a member, or the name or value of a field.
func (e *Encoder) Text(text []byte) { e.data = appendText(e.data, text) }

// Score adds the score of a member.
func (e *Encoder) Score(score float64) {
	e.data = binary.LittleEndian.AppendUint64(e.data, math.Float64bits(score))
}

// Expiry adds the expiry time of the next hash field, in milliseconds since 1970; 0 means never. Redis stores it as the
// distance from the hash's first expiry plus one, which keeps 0 free for never.
func (e *Encoder) Expiry(at int64) {
	after := uint64(0)
	if at != 0 {
		after = uint64(at-e.firstExpiry) + 1
	}
	e.data = appendLength(e.data, after)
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
