package layout

import (
	"encoding/binary"
	"fmt"
	"hash/crc64"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

// AppendUvarints appends each number as a uvarint.
func AppendUvarints(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// AppendFlag appends one byte: 1 or 0.
func AppendFlag(dst []byte, set bool) []byte {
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
		return nil, fmt.Errorf("corrupt slot range: invalid length %d", len(data))
	}
	r := &slot.Range{
		First: katakv.Slot(binary.BigEndian.Uint16(data)), Last: katakv.Slot(binary.BigEndian.Uint16(data[2:])),
	}
	if !r.Valid() {
		return nil, fmt.Errorf("invalid slot range %v", r)
	}
	return r, nil
}

// SameSlots reports whether two ranges, which may be nil, are equal.
func SameSlots(a, b *slot.Range) bool { return a == b || a != nil && b != nil && *a == *b }

// CRCTable is for the checksums of snapshots and the fingerprints of requests.
var CRCTable = crc64.MakeTable(crc64.ECMA)
