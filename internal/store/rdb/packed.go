package rdb

import (
	"bytes"
	"encoding/binary"
	"strconv"
)

// DUMP payloads have small collections as Redis holds them in memory: as one string, which has all elements one
// after the other.
//
//	listpack   bytes u32  elements u16  { encoding  data  back-length }  0xff
//	ziplist    bytes u32  last element at u32  elements u16  { length of the one before  encoding  data }  0xff
//	intset     bytes of a number u32  elements u32  numbers
//	zipmap     fields u8  { length  field  length  unused u8  value  unused bytes }  0xff
//
// A back-length is the length of encoding and data, 7 bits a byte. The length of the one before is a u8, or 0xfe and a
// u32. A count that does not fit into a u16 is stored as manyPacked. Data that contradicts its header is rejected:
// elements could be missing.
//
// Source: listpack.c, ziplist.c and intset.c of Redis 7.2.
const (
	listpackHeadBytes = 6
	ziplistHeadBytes  = 10
	packedEnd         = 0xff
	manyPacked        = 1<<16 - 1
)

// packedDecoder decodes the elements of one packed string: a listpack, ziplist, intset or zipmap.
type packedDecoder struct{ decoder }

// each calls next for each element of a listpack or ziplist, and returns the elements. It fails the decoder unless the
// last byte is the end mark and the number of elements is count, which comes from the header. A count of manyPacked
// means too many for the header, and is not compared.
func (d *packedDecoder) each(count uint64, next func() []byte) (elements [][]byte) {
	for !d.failed && len(d.data) > 1 {
		elements = append(elements, next())
		d.countElements(1)
	}
	if d.number(1, binary.BigEndian) != packedEnd || count != manyPacked && count != uint64(len(elements)) {
		d.failed = true
	}
	return elements
}

// signed reads a signed little-endian integer of the given width, and returns it as decimal text.
func (d *packedDecoder) signed(bytes uint64) []byte {
	shift := 64 - 8*bytes
	return strconv.AppendInt(nil, int64(d.number(bytes, binary.LittleEndian)<<shift)>>shift, 10)
}

// listpack decodes a listpack, Redis's compact encoding of small collections, and returns its elements as text. It
// fails the decoder if the total size or the count in the header, or the trailing length of an element, does not match
// the data.
func (d *packedDecoder) listpack() [][]byte {
	whole := uint64(len(d.data))
	d.failed = d.failed || d.number(4, binary.LittleEndian) != whole
	return d.each(d.number(2, binary.LittleEndian), func() []byte {
		before := len(d.data)
		element := d.listpackElement()
		d.takeBackLength(before - len(d.data))
		return element
	})
}

// takeBackLength reads and verifies the back-length that follows a listpack element and repeats its size. For a size
// that exactly fills its 7-bit groups, most versions of Redis write a needless extra byte (see [backLengthBytes]), but
// 8.8 and 8.10 do not. Both forms are accepted, and the first byte tells them apart.
func (d *packedDecoder) takeBackLength(size int) {
	n := backLengthBytes(size)
	back := appendBackLength(nil, size, n)
	if n > 1 && size == 1<<(7*(n-1))-1 && len(d.data) > 0 && d.data[0] != back[0] {
		back = appendBackLength(nil, size, n-1)
	}
	d.failed = d.failed || !bytes.Equal(d.take(uint64(len(back))), back)
}

// listpackElement reads one element of a Redis listpack, without its trailing length. Integers are returned as decimal
// text. The first byte selects the encoding, in the order of the cases: a 7-bit integer, a string with a 6-bit length,
// a 13-bit integer, strings with 12-bit and 32-bit lengths, and integers of 2 to 4 and of 8 bytes.
func (d *packedDecoder) listpackElement() []byte {
	first := d.number(1, binary.BigEndian)
	switch {
	case first < 0x80:
		return strconv.AppendUint(nil, first, 10)
	case first < 0xc0:
		return d.take(first & 0x3f)
	case first < 0xe0:
		n := int64(first&0x1f<<8|d.number(1, binary.BigEndian)) << 51 >> 51 // 13 bits with a sign
		return strconv.AppendInt(nil, n, 10)
	case first < 0xf0:
		return d.take(first&0x0f<<8 | d.number(1, binary.BigEndian))
	case first == 0xf0:
		return d.take(d.number(4, binary.LittleEndian))
	case first <= 0xf3:
		return d.signed(first - 0xf1 + 2)
	case first == 0xf4:
		return d.signed(8)
	}
	d.failed = true
	return nil
}

// ziplist decodes a ziplist, the compact encoding of small collections before Redis 7, and returns its elements as
// text. The header has the total size, the offset of the last element and the count, and each element begins with the
// size of the previous one. The decoder fails if any of these does not match the data.
func (d *packedDecoder) ziplist() [][]byte {
	whole := uint64(len(d.data))
	d.failed = d.failed || d.number(4, binary.LittleEndian) != whole
	// at is the offset of the current element, and before the size of the previous one.
	last, at, before := d.number(4, binary.LittleEndian), uint64(ziplistHeadBytes), uint64(0)
	elements := d.each(d.number(2, binary.LittleEndian), func() []byte {
		at += before
		size := d.number(1, binary.BigEndian)
		if size == 0xfe {
			size = d.number(4, binary.LittleEndian)
		}
		d.failed = d.failed || size != before
		element := d.ziplistElement()
		before = whole - uint64(len(d.data)) - at
		return element
	})
	d.failed = d.failed || last != at
	return elements
}

// ziplistElement reads the encoding and data of one element of a Redis ziplist. Integers are returned as decimal text.
// The first byte selects a string with a length of 6, 14 or 32 bits, or an integer of 1 to 8 bytes. The bytes 0xf1 to
// 0xfd are themselves the integers 0 to 12.
func (d *packedDecoder) ziplistElement() []byte {
	first := d.number(1, binary.BigEndian)
	switch {
	case first < 0x40:
		return d.take(first)
	case first < 0x80:
		return d.take(first&0x3f<<8 | d.number(1, binary.BigEndian))
	case first == 0x80:
		return d.take(d.number(4, binary.BigEndian))
	case first == 0xfe:
		return d.signed(1)
	case first == 0xc0:
		return d.signed(2)
	case first == 0xf0:
		return d.signed(3)
	case first == 0xd0:
		return d.signed(4)
	case first == 0xe0:
		return d.signed(8)
	case first > 0xf0 && first <= 0xfd:
		return strconv.AppendUint(nil, first-0xf1, 10)
	}
	d.failed = true
	return nil
}

// zipmap decodes a zipmap, the encoding of small hashes up to Redis 2.4, and returns its fields and values in turn. A
// length is a u8, or 0xfe and a u32. A value may be followed by unused bytes, which are skipped. The count in the
// header is verified unless it is 0xfe, which means too many fields to store.
func (d *packedDecoder) zipmap() (elements [][]byte) {
	length := func() uint64 {
		n := d.number(1, binary.BigEndian)
		if n == 0xfe {
			n = d.number(4, binary.LittleEndian)
		}
		return n
	}
	fields := d.number(1, binary.BigEndian)
	for !d.failed && len(d.data) > 1 {
		field := d.take(length())
		size, unused := length(), d.number(1, binary.BigEndian)
		elements = append(elements, field, d.take(size))
		d.take(unused)
		d.countElements(2)
	}
	if d.number(1, binary.BigEndian) != packedEnd || fields < 0xfe && fields != uint64(len(elements)/2) {
		d.failed = true
	}
	return elements
}

// intset decodes an intset, Redis's encoding of a small set of integers, and returns the members as decimal text. The
// header has the width of a member in bytes and their number, which must match the size of the data exactly.
func (d *packedDecoder) intset() (elements [][]byte) {
	size, n := d.number(4, binary.LittleEndian), d.number(4, binary.LittleEndian)
	if size != 2 && size != 4 && size != 8 || n*size != uint64(len(d.data)) {
		d.failed = true
		return nil
	}
	if d.countElements(n); d.failed {
		return nil
	}
	for range n {
		elements = append(elements, d.signed(size))
	}
	return elements
}
