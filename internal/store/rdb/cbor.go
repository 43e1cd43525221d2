package rdb

import (
	"encoding/binary"
	"math"
	"strconv"

	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// cborDecoder converts CBOR (RFC 8949) to JSON text, in the order of its members. It accepts what RedisJSON writes:
// items of definite length, and little-endian typed arrays (RFC 8746).
type cborDecoder struct{ decoder }

// The major types.
const (
	cborUnsigned = iota
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple
)

// head reads the header of a CBOR item: its major type, and its argument, which is a value, a length or a tag. width is
// the number of bytes in which the argument follows the first byte, or 0 if that byte holds it.
func (d *cborDecoder) head() (major byte, argument, width uint64) {
	first := d.byte()
	// The low five bits are the argument up to 23. 24 to 27 announce 1, 2, 4 or 8 bytes. Higher values are reserved or
	// mean an indefinite length, which RedisJSON does not write.
	switch major, argument = first>>5, uint64(first&31); {
	case argument >= 28:
		d.failed = true
	case argument >= 24:
		width = 1 << (argument - 24)
		argument = d.number(width, binary.BigEndian)
	}
	return major, argument, width
}

// content reads an item that must be of the major type want, cborBytes or cborText, and returns its bytes.
func (d *cborDecoder) content(want byte) []byte {
	major, n, _ := d.head()
	d.failed = d.failed || major != want
	return d.take(n)
}

var cborLiterals = map[uint64]string{20: "false", 21: "true", 22: "null"}

// appendItem reads one CBOR item with all that it contains, and appends it to out as JSON text. Redis 8.8 saves JSON
// documents as CBOR in RDB files and DUMP payloads. depth is the current nesting. An item that JSON cannot express
// makes the decoder fail.
func (d *cborDecoder) appendItem(out []byte, depth int) []byte {
	switch major, n, width := d.head(); {
	case major == cborUnsigned:
		return strconv.AppendUint(out, n, 10)
	case major == cborNegative && n <= math.MaxInt64:
		return strconv.AppendInt(out, -1-int64(n), 10)
	case major == cborText:
		return appendQuoted(out, d.take(n))
	case major == cborArray:
		return d.appendContainer(out, "[]", n, depth, d.appendItem)
	case major == cborMap:
		return d.appendContainer(out, "{}", n, depth, func(out []byte, depth int) []byte {
			return d.appendItem(append(appendQuoted(out, d.content(cborText)), ':'), depth)
		})
	case major == cborTag && typedWidths[n] > 0:
		return d.appendTypedArray(out, n, depth)
	case major == cborSimple && width >= 2: // a double, in the smallest width that holds it exactly
		return d.appendFloat(out, floatOf(n, width), value.Float64)
	case major == cborSimple && cborLiterals[n] != "":
		return append(out, cborLiterals[n]...)
	}
	d.failed = true
	return out
}

// The tags of typed arrays. Those below tagInt8 are of unsigned integers. tagBFloat16 is RedisJSON's own.
const tagInt8, tagFloat16, tagBFloat16 = 72, 84, 0x10000

// typedWidths has the bytes per element for each tag.
var typedWidths = map[uint64]uint64{
	64: 1, 69: 2, 70: 4, 71: 8, tagInt8: 1, 77: 2, 78: 4, 79: 8, tagFloat16: 2, 85: 4, 86: 8, tagBFloat16: 2,
}

var precisions = [...]value.Precision{2: value.Float16, 4: value.Float32, 8: value.Float64}

// appendTypedArray reads a CBOR typed array (RFC 8746), in which RedisJSON packs numbers of one type, and appends it to
// out as a JSON array. tag gives the type and the width of the elements.
func (d *cborDecoder) appendTypedArray(out []byte, tag uint64, depth int) []byte {
	numbers, width := decoder{data: d.content(cborBytes)}, typedWidths[tag]
	size := uint64(len(numbers.data))
	d.failed = d.failed || size%width != 0
	return d.appendContainer(out, "[]", size/width, depth, func(out []byte, _ int) []byte {
		switch n := numbers.number(width, binary.LittleEndian); {
		case tag < tagInt8:
			return strconv.AppendUint(out, n, 10)
		case tag < tagFloat16:
			// The two shifts extend the sign.
			return strconv.AppendInt(out, int64(n)<<(64-8*width)>>(64-8*width), 10)
		case tag == tagBFloat16:
			// A bfloat16 is the upper half of a float32.
			return d.appendFloat(out, floatOf(n<<16, 4), value.BFloat16)
		default:
			return d.appendFloat(out, floatOf(n, width), precisions[width])
		}
	})
}

// floatOf returns the finite IEEE 754 number with the given bits, of 2, 4 or 8 bytes.
func floatOf(bits, width uint64) float64 {
	switch width {
	case 8:
		return math.Float64frombits(bits)
	case 4:
		return float64(math.Float32frombits(uint32(bits)))
	}
	// Go has no half-precision type. Move the sign, exponent and fraction to their places in a double, then correct the
	// exponent's bias from 15 to 1023.
	return math.Ldexp(math.Float64frombits(bits&0x8000<<48|bits&0x7fff<<42), 1023-15)
}
