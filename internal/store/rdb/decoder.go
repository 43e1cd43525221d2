package rdb

import (
	"encoding/binary"
	"io"
	"strconv"
)

// decoder reads RDB data from the front of data. After an error, failed stays set, and further reads are safe but
// their results are meaningless. So callers need to check it only in loops and at the end. A string that is too long is
// skipped and empty, and sets tooLong.
type decoder struct {
	modules bool // decode the values of all modules, not only documents and filters
	data    []byte
	// source has what follows data in a file. It is nil for a payload, which is whole.
	source *source
	// file is the same file, if it can be read again at any offset.
	file io.ReaderAt
	// maxBytes is how long a string of the value may be.
	maxBytes        int
	failed, tooLong bool
	// unpacked is the total size of the decompressed strings of a value, and maxUnpacked its limit: a few bytes may
	// decompress to eighty times as many.
	unpacked, maxUnpacked uint64
	// elements counts those of a payload, and maxElements is its limit, or zero: in memory, an element takes many times
	// the byte or two that it may take in a payload.
	elements, maxElements int
	tooMany               bool
	// templates are those of a file, by their number: see templates.go.
	templates     map[uint64][][]byte
	templateBytes int
	// items is the position in the current collection: see chunks.go.
	items items
}

// take consumes the next n bytes and returns them without copying. It reads more of the file if there is one. If the
// input ends earlier, it sets d.failed and returns nil.
func (d *decoder) take(n uint64) []byte {
	if n > uint64(len(d.data)) && (d.source == nil || !d.fill(n)) {
		d.failed, d.data = true, nil
		return nil
	}
	taken := d.data[:n:n]
	d.data = d.data[n:]
	return taken
}

// skip consumes n bytes, one block at a time, so that they are never all in memory.
func (d *decoder) skip(n uint64) {
	for n > 0 && !d.failed {
		chunk := min(n, blockBytes)
		d.take(chunk)
		n -= chunk
	}
}

// number reads an unsigned integer of a fixed width, up to 8 bytes, in the given byte order. It returns 0 if the input
// ends.
func (d *decoder) number(bytes uint64, order binary.ByteOrder) uint64 {
	var buffer [8]byte
	if order == binary.ByteOrder(binary.BigEndian) {
		copy(buffer[8-bytes:], d.take(bytes))
		return binary.BigEndian.Uint64(buffer[:]) // order.Uint64 would move the buffer to the heap
	}
	copy(buffer[:], d.take(bytes))
	return binary.LittleEndian.Uint64(buffer[:])
}

func (d *decoder) byte() byte { return byte(d.number(1, binary.LittleEndian)) }

// length reads a length in RDB's variable-length encoding: the top two bits of the first byte select 6 bits, 14 bits or
// a longer form. If that byte instead announces a string that is stored as an integer or compressed, length returns the
// byte as special.
func (d *decoder) length() (n uint64, special byte) {
	first := d.byte()
	switch {
	case first < 1<<6:
		return uint64(first), 0
	case first < 1<<7:
		return uint64(first&0x3f)<<8 | d.number(1, binary.BigEndian), 0
	case first == length32:
		return d.number(4, binary.BigEndian), 0
	case first == length64:
		return d.number(8, binary.BigEndian), 0
	case first >= textInt8 && first <= textLZF:
		return 0, first
	}
	d.failed = true
	return 0, 0
}

// integer reads a number that is written as a length.
func (d *decoder) integer() uint64 {
	n, special := d.length()
	d.failed = d.failed || special != 0
	return n
}

// count reads the number of elements that follow. Each takes at least one byte, so for a DUMP payload it rejects a
// count above the remaining bytes, before a caller loops over it. The remaining size of a file is unknown.
func (d *decoder) count() uint64 {
	n := d.integer()
	if d.source == nil && n > uint64(len(d.data)) {
		d.failed = true
		return 0
	}
	return n
}

// countOf reads the number of items in a collection. Each item has the given number of elements, such as two for a
// field and its value. If the total would exceed d.maxElements, it fails before any is read.
func (d *decoder) countOf(elements uint64) uint64 {
	n := d.count()
	if d.maxElements > 0 && n > uint64(d.maxElements-d.elements)/elements {
		d.refuseElements()
		return 0
	}
	return n
}

// countElements counts n more decoded elements toward d.maxElements, and fails the decoder beyond that limit. The limit
// keeps a small RESTORE payload from taking much memory. Zero means no limit.
func (d *decoder) countElements(n uint64) {
	if d.maxElements == 0 {
		return
	}
	if n > uint64(d.maxElements-d.elements) {
		d.refuseElements()
		return
	}
	d.elements += int(n)
}

func (d *decoder) refuseElements() { d.tooMany, d.failed, d.data = true, true, nil }

// text reads a string that is an element of the value.
func (d *decoder) text() []byte {
	d.countElements(1)
	return d.textUpTo(d.maxBytes)
}

// textUpTo reads an RDB string, which is stored as plain bytes, as an integer or compressed. A string longer than
// maxBytes is skipped, and sets d.tooLong instead of d.failed, so that the reader of a file can continue with the next
// key.
func (d *decoder) textUpTo(maxBytes int) []byte {
	n, special := d.length()
	switch special {
	case textInt8, textInt16, textInt32:
		return d.numberText(special)
	case textLZF:
		return d.compressed(maxBytes)
	}
	if n > uint64(maxBytes) {
		d.skip(n)
		d.tooLong = d.tooLong || !d.failed
		return nil
	}
	return d.take(n)
}

// numberText reads a string that is stored as an integer, of the kind that special announces.
func (d *decoder) numberText(special byte) []byte {
	switch special {
	case textInt8:
		return strconv.AppendInt(nil, int64(int8(d.number(1, binary.LittleEndian))), 10)
	case textInt16:
		return strconv.AppendInt(nil, int64(int16(d.number(2, binary.LittleEndian))), 10)
	}
	return strconv.AppendInt(nil, int64(int32(d.number(4, binary.LittleEndian))), 10)
}

// compressed reads an LZF-compressed string: its compressed length, its original length and its data. It skips the
// string and sets d.tooLong if the result would exceed maxBytes, or all strings of the value together d.maxUnpacked.
// Both are checked before decompressing, since a few bytes can expand to very many.
func (d *decoder) compressed(maxBytes int) []byte {
	packed, special := d.length()
	size, also := d.length()
	d.failed = d.failed || special != 0 || also != 0
	if d.failed {
		return nil
	}
	// size is untrusted: the minimum keeps the sum from overflowing.
	d.unpacked += min(size, d.maxUnpacked+1)
	if size > uint64(maxBytes) || d.unpacked > d.maxUnpacked {
		d.skip(packed)
		d.tooLong = d.tooLong || !d.failed
		return nil
	}
	text, ok := decompressLZF(d.take(packed), int(size))
	d.failed = d.failed || !ok
	return text
}
