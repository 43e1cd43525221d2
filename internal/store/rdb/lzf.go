package rdb

import (
	"bytes"
	"encoding/binary"
)

// decompressLZF decompresses data in the format of LibLZF, and reports whether it was valid and gave exactly size
// bytes. The data is a series of literal runs and back references, each of which begins with a control byte:
//
//	000lllll                      l+1 bytes follow as they are
//	lllooooo oooooooo             copy l+2 bytes from o+1 bytes back in the output; the ranges may overlap
//	111ooooo llllllll oooooooo    the same, with l+9 bytes
func decompressLZF(data []byte, size int) ([]byte, bool) {
	value := make([]byte, 0, min(size, len(data)*8)) // size is untrusted, so bound the allocation by the input
	for len(data) > 0 {
		var ok bool
		value, data, ok = appendLZF(value, data)
		if !ok || len(value) > size {
			return nil, false
		}
	}
	return value, len(value) == size
}

// appendLZF appends the result of the first literal run or back reference in data to the output so far, and returns the
// rest of data. ok is false if there is none, or if it is invalid.
func appendLZF(value, data []byte) (grown, rest []byte, ok bool) {
	if len(data) < 2 {
		return nil, nil, false
	}
	control := int(data[0])
	data = data[1:]
	if control < maxLiterals {
		n := control + 1
		if n > len(data) {
			return nil, nil, false
		}
		return append(value, data[:n]...), data[n:], true
	}
	n := control >> 5
	if n == shortMatches {
		n += int(data[0])
		data = data[1:]
	}
	if len(data) == 0 {
		return nil, nil, false
	}
	from := len(value) - (control&0x1f)<<8 - int(data[0]) - 1
	if from < 0 {
		return nil, nil, false
	}
	// The source may overlap the bytes that this reference produces. It then repeats, and each copy doubles it.
	for end := len(value) + n + 2; len(value) < end; {
		value = append(value, value[from:min(len(value), from+end-len(value))]...)
	}
	return value, data[1:], true
}

// The ranges of the format.
const (
	maxLiterals  = 1 << 5
	minMatch     = 3
	maxMatch     = 255 + 9
	maxDistance  = 1 << 13
	shortMatches = 7 // the length field that announces a further byte
)

// lzfHashBits gives the table twice as many positions as a reference can reach.
const lzfHashBits = 14

// lzfCompressor writes the format of [decompressLZF]. It takes the first match that it finds.
type lzfCompressor struct {
	// positions has the latest offset of each hash of three bytes. Offsets from earlier inputs stay, because every
	// match is verified, and clearing the table would take longer than compressing a short string.
	positions [1 << lzfHashBits]int32
	out       []byte
}

// compress returns the compressed data, which is valid until the next call, or nil if it would exceed maxBytes.
func (c *lzfCompressor) compress(data []byte, maxBytes int) []byte {
	c.out = c.out[:0]
	done := 0 // the bytes before it are encoded
	for at := 0; at+minMatch < len(data) && len(c.out) <= maxBytes; {
		prefix := binary.LittleEndian.Uint32(data[at:]) << 8
		position := &c.positions[prefix*2654435761>>(32-lzfHashBits)] // Knuth's multiplicative hash
		from := int(*position)
		*position = int32(at)
		inReach := from < at && at-from <= maxDistance
		if !inReach || binary.LittleEndian.Uint32(data[from:])<<8 != prefix {
			at += 1 + (at-done)>>6 // ever larger steps through data that does not compress
			continue
		}
		length := commonPrefix(data[at:min(at+maxMatch, len(data))], data[from:])
		c.addLiterals(data[done:at])
		c.addReference(at-from, length)
		at += length
		done = at
	}
	if len(c.out)+len(data)-done > maxBytes {
		return nil
	}
	c.addLiterals(data[done:])
	if len(c.out) > maxBytes {
		return nil
	}
	return c.out
}

// commonPrefix returns the number of leading bytes that a shares with b, which must not be shorter.
func commonPrefix(a, b []byte) int {
	if bytes.HasPrefix(b, a) { // as in the long runs of zeros of a sparse bitmap
		return len(a)
	}
	n := 0
	for a[n] == b[n] {
		n++
	}
	return n
}

func (c *lzfCompressor) addLiterals(literals []byte) {
	for len(literals) > 0 {
		n := min(len(literals), maxLiterals)
		c.out = append(append(c.out, byte(n-1)), literals[:n]...)
		literals = literals[n:]
	}
}

func (c *lzfCompressor) addReference(distance, length int) {
	offset, n := distance-1, length-2
	c.out = append(c.out, byte(min(n, shortMatches)<<5|offset>>8))
	if n >= shortMatches {
		c.out = append(c.out, byte(n-shortMatches))
	}
	c.out = append(c.out, byte(offset))
}
