package rdb

import (
	"encoding/binary"
	"math"
)

// EmptyListpackBytes is the size of a listpack without elements.
const EmptyListpackBytes = listpackHeadBytes + 1

// ListpackBytes returns the size of an element in a listpack.
func ListpackBytes(element []byte) int {
	size := 0
	if n, ok := parseInt(element); ok {
		size = integerBytes(n)
	} else {
		size = listpackTextHead(len(element)) + len(element)
	}
	return size + backLengthBytes(size)
}

// integerBytes returns the size of a number in a listpack, without the back-length.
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

// listpackTextHead returns how many bytes stand before a text of this length in a listpack.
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

// text adds an element. Like Redis it writes one that is a number as such.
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
		w.data = w.data[:len(w.data)-9+size]
	}
	w.end(size)
}

// end ends an element of this size.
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

// backLengthBytes returns how long the back-length of an element of so many bytes is. From two bytes on, Redis takes
// another one already for the largest number that would fit.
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

// appendBackLength appends a back-length of so many bytes. All but the first are marked, since it is read from its end
// on.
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
