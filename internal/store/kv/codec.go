package kv

import (
	"encoding/binary"
	"fmt"
	"hash/crc64"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

// Decoder decodes numbers and bytes from the front of data. After the first value that is cut short or over its limit,
// failed is set and all further values are zero.
type Decoder struct {
	data   []byte
	failed bool
}

// uvarint reads a number of at most limit. After any failure it returns 0, and failed is set.
func (r *Decoder) uvarint(limit uint64) uint64 {
	if len(r.data) > 0 && r.data[0] < 0x80 { // fast path for one byte, the usual case
		n := uint64(r.data[0])
		r.data = r.data[1:]
		return n
	}
	n, size := binary.Uvarint(r.data)
	if size <= 0 || n > limit {
		r.failed, r.data = true, nil
		return 0
	}
	r.data = r.data[size:]
	return n
}

// varint reads a number between -limit and limit.
func (r *Decoder) varint(limit int64) int64 {
	n, size := binary.Varint(r.data)
	if size <= 0 || n > limit || n < -limit {
		r.failed, r.data = true, nil
		return 0
	}
	r.data = r.data[size:]
	return n
}

func (r *Decoder) take(n uint64) []byte {
	if n > uint64(len(r.data)) {
		r.failed, r.data = true, nil
		return nil
	}
	b := r.data[:n:n]
	r.data = r.data[n:]
	return b
}

func (r *Decoder) bytes() []byte { return r.take(r.uvarint(1 << 62)) }

func appendUvarints(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func appendFlag(dst []byte, set bool) []byte {
	if set {
		return append(dst, 1)
	}
	return append(dst, 0)
}

const slotsBytes = 4

// AppendSlots appends the encoded slots of a shard; nil, for the meta shard, takes no bytes. The announcement of a
// snapshot contains them, since sender and receiver may not have applied the same splits.
func AppendSlots(dst []byte, slots *slot.Range) []byte {
	if slots == nil {
		return dst
	}
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(dst, uint16(slots.First)), uint16(slots.Last))
}

// DecodeSlots decodes what AppendSlots has appended to an empty slice.
func DecodeSlots(data []byte) (*slot.Range, error) {
	if len(data) == 0 {
		return nil, nil
	}
	if len(data) != slotsBytes {
		return nil, fmt.Errorf("range of slots in %d bytes", len(data))
	}
	r := &slot.Range{
		First: katakv.Slot(binary.BigEndian.Uint16(data)), Last: katakv.Slot(binary.BigEndian.Uint16(data[2:])),
	}
	if !r.Valid() {
		return nil, fmt.Errorf("snapshot of slots %v", r)
	}
	return r, nil
}

func sameSlots(a, b *slot.Range) bool { return a == b || a != nil && b != nil && *a == *b }

var CRCTable = crc64.MakeTable(crc64.ECMA)
