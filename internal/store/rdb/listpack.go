package rdb

import (
	"encoding/binary"
	"math"
)

// EmptyListpackBytes is the size of a listpack without elements.
const EmptyListpackBytes = listpackHeadBytes + 1

// ListpackBytes returns how many bytes an element would take in a listpack, Redis's compact encoding of small
// collections. That includes its trailing length, and the text of an integer is stored as a number.
func ListpackBytes(element []byte) int {
	size := 0
	if n, ok := parseInt(element); ok {
		size = integerBytes(n)
	} else {
		size = listpackTextHead(len(element)) + len(element)
	}
	return size + backLengthBytes(size)
}

// integerBytes returns the size of an integer in a Redis listpack, with its encoding byte but without the trailing
// length. The two shortest encodings keep 7 and 13 bits of the value, beginning in the encoding byte.
func integerBytes(n int64) int {
	switch {
	case n >= 0 && n < 1<<7:
		return 1
	case n >= -1<<12 && n < 1<<12:
		return 2
	case n == int64(int16(n)):
		return 3
	case n >= -1<<23 && n < 1<<23:
		return 4
	case n == int64(int32(n)):
		return 5
	}
	return 9
}

// listpackTextHead returns the size of the header that precedes a string of this length in a Redis listpack. The header
// holds a length of 6, 12 or 32 bits.
func listpackTextHead(length int) int {
	switch {
	case length < 1<<6:
		return 1
	case length < 1<<12:
		return 2
	}
	return 5
}

// listpackWriter writes a listpack. Only streams need one: other types are written in a simpler form.
type listpackWriter struct {
	data     []byte
	elements int
}

func newListpack() *listpackWriter { return &listpackWriter{data: make([]byte, listpackHeadBytes)} }

// text appends a string element to the listpack: a header with a length of 6, 12 or 32 bits, the bytes, and the
// trailing length. Like Redis, it stores the text of an integer as a number.
func (w *listpackWriter) text(text []byte) {
	if n, ok := parseInt(text); ok {
		w.integer(n)
		return
	}
	n := len(text)
	switch head := listpackTextHead(n); head {
	case 1:
		w.data = append(w.data, 0x80|byte(n))
	case 2:
		w.data = append(w.data, 0xe0|byte(n>>8), byte(n))
	default:
		w.data = binary.LittleEndian.AppendUint32(append(w.data, 0xf0), uint32(n))
	}
	w.data = append(w.data, text...)
	w.end(listpackTextHead(n) + n)
}

// integer appends an integer element to the listpack, in the shortest of Redis's encodings: 7 or 13 bits that begin in
// the encoding byte, or an encoding byte followed by 16, 24, 32 or 64 bits.
func (w *listpackWriter) integer(n int64) {
	size := integerBytes(n)
	switch size {
	case 1:
		w.data = append(w.data, byte(n))
	case 2:
		w.data = append(w.data, 0xc0|byte(n>>8)&0x1f, byte(n))
	default:
		kind := map[int]byte{3: 0xf1, 4: 0xf2, 5: 0xf3, 9: 0xf4}[size]
		w.data = binary.LittleEndian.AppendUint64(append(w.data, kind), uint64(n))
		// Nine bytes were appended. The number is little endian, so cutting the end leaves the narrower integer.
		w.data = w.data[:len(w.data)-9+size]
	}
	w.end(size)
}

// end completes an element of size bytes with its back-length, by which Redis walks a listpack backward.
func (w *listpackWriter) end(size int) {
	w.data = appendBackLength(w.data, size, backLengthBytes(size))
	w.elements++
}

// bytes returns the whole listpack.
func (w *listpackWriter) bytes() []byte {
	w.data = append(w.data, packedEnd)
	binary.LittleEndian.PutUint32(w.data, uint32(len(w.data)))
	binary.LittleEndian.PutUint16(w.data[4:], uint16(min(w.elements, math.MaxUint16)))
	return w.data
}

// backLengthBytes returns the size of the back-length of a listpack element of size bytes. The back-length follows the
// element and repeats its size, 7 bits in each byte, so that Redis can walk backward. From two bytes on, Redis adds a
// byte already for the largest size that would still fit, hence the -1.
func backLengthBytes(size int) int {
	if size < 1<<7 {
		return 1
	}
	n := 2
	for n < 5 && size >= 1<<(7*n)-1 {
		n++
	}
	return n
}

// appendBackLength appends the size of a listpack element in the given number of bytes, 7 bits in each, the highest
// first. Redis reads this back-length from its last byte backward, so the top bit means that another byte precedes, and
// is set in all but the first.
func appendBackLength(dst []byte, size, bytes int) []byte {
	last := bytes - 1
	for n := last; n >= 0; n-- {
		encoded := byte(size>>(7*n)) & 0x7f
		if n < last {
			encoded |= 0x80
		}
		dst = append(dst, encoded)
	}
	return dst
}
