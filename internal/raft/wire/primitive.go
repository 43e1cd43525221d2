package wire

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
)

// ErrMalformed is wrapped by every decoding error of this package.
var ErrMalformed = errors.New("malformed message")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrMalformed}, args...)...)
}

func appendUvarints(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func appendBytes(dst, b []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(b)))
	return append(dst, b...)
}

func appendText(dst []byte, s string) []byte {
	if len(s) > maxTextBytes {
		s = s[:maxTextBytes]
	}
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

func appendBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// decoder reads the fields of messages. After the first failure all fields read as zero, so the caller checks once, at
// the end.
type decoder struct {
	codec.Decoder
	// reason explains the first failure. It is nil if that was a truncated field or an invalid varint.
	reason error
}

func (d *decoder) fail(format string, args ...any) {
	if !d.Failed {
		d.reason = malformed(format, args...)
	}
	d.Fail()
}

// err returns the first failure, if any.
func (d *decoder) err() error {
	if d.Failed && d.reason == nil {
		return malformed("truncated field or invalid varint")
	}
	return d.reason
}

func (d *decoder) uvarint() uint64 { return d.Uint64() }
func (d *decoder) byte() byte      { return d.Byte() }

// uint32 reads a number that must fit into 32 bits.
func (d *decoder) uint32() uint32 {
	n := d.uvarint()
	if n > 1<<32-1 {
		d.fail("number %d does not fit", n)
		return 0
	}
	return uint32(n)
}

// more reports whether further fields follow. It is false if the sender's version of the message has none.
func (d *decoder) more() bool { return len(d.Data) > 0 }

func (d *decoder) featureLevel() katakv.FeatureLevel { return katakv.FeatureLevel(d.uint32()) }

func (d *decoder) bool() bool {
	b := d.byte()
	if b > 1 {
		d.fail("invalid boolean %d", b)
	}
	return b == 1
}

// bytes reads a length-prefixed byte slice of at most limit bytes, which shares memory with the input; nil if it is
// empty.
func (d *decoder) bytes(limit int) []byte {
	n := d.uvarint()
	if n > uint64(limit) || n > uint64(len(d.Data)) {
		d.fail("length %d with %d bytes left, limit %d", n, len(d.Data), limit)
		return nil
	}
	if n == 0 {
		return nil
	}
	return d.Take(n)
}

func (d *decoder) text() string { return string(d.bytes(maxTextBytes)) }

// count reads the number of elements that follow, at most limit. Each element takes at least one byte, so a count above
// the remaining bytes is rejected before the caller allocates memory for it.
func (d *decoder) count(limit int) int {
	n := d.uvarint()
	if n > uint64(limit) || n > uint64(len(d.Data)) {
		d.fail("count %d with %d bytes left, limit %d", n, len(d.Data), limit)
		return 0
	}
	return int(n)
}

// decodeList reads a count of at most limit, and then that many elements. An empty list is nil.
func decodeList[T any](d *decoder, limit int, element func() T) []T {
	count := d.count(limit)
	if count == 0 {
		return nil
	}
	list := make([]T, count)
	for i := range list {
		list[i] = element()
	}
	return list
}
