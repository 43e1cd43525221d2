package collection

import (
	"encoding/binary"
	"math"
)

// When a shard's clock steps, the expiry times of all elements move by the same amount. A packed map is rewritten. A
// map with subkeys may be too large for that, so its head gets an offset, which is added to the times in its subkeys:
//
//	+-----------------+--------------------+------------+
//	| flags, with     | u64 when the first | i64 offset |
//	| flagTimeOffset  | element expires    |            |
//	+-----------------+--------------------+------------+
//
// The offset is dropped when no element expires any more, or the map is packed.

// offsetHeadBytes is the length of a head with an offset.
const offsetHeadBytes = 1 + 2*timeBytes

// minShiftedTime is the lowest result of a shift. The times below it have special meanings.
const minShiftedTime = 2

// ShiftTime moves an expiry time by delta milliseconds, as a step of the shard's clock requires. Zero, which means
// never, stays zero. Other results are clamped, so that they neither overflow nor reach a value with a special meaning.
func ShiftTime(at, delta int64) int64 {
	switch {
	case at == 0 || delta == 0:
		return at
	case delta > 0 && at > math.MaxInt64-delta:
		return math.MaxInt64
	}
	return max(at+delta, minShiftedTime)
}

// TimeOffset returns what must be added to the expiry times in the subkeys of a map with this head.
func TimeOffset(head []byte) int64 {
	if len(head) != offsetHeadBytes || head[0]&flagTimeOffset == 0 {
		return 0
	}
	return int64(binary.BigEndian.Uint64(head[1+timeBytes:]))
}

// ShiftHead returns a copy of a hash's head in which every field expires delta milliseconds later, for a step of the
// shard's clock. Packed fields are rewritten. A hash with subkeys may be too large for that, so its head gets an offset
// that readers add to the stored times. [NextExpiry] of head must not be zero. A corrupt head is returned unchanged,
// for the next command to report.
func ShiftHead(head []byte, delta int64) []byte {
	next := ShiftTime(NextExpiry(head), delta)
	if head[0]&flagSubkeys != 0 {
		return headWithSubkeys(head[0], next, TimeOffset(head)+delta)
	}
	shifted := binary.BigEndian.AppendUint64([]byte{head[0]}, uint64(next))
	for at := 1 + timeBytes; at < len(head); {
		e, end, ok := readPacked(head, at, false)
		if !ok {
			return head
		}
		e.expireAt = ShiftTime(e.expireAt, delta)
		shifted, at = (&Map{head: head}).appendElement(shifted, e), end
	}
	return shifted
}

// headWithSubkeys returns the head of a map with subkeys in which some element expires. next is the earliest expiry
// time.
func headWithSubkeys(flags byte, next, offset int64) []byte {
	head := binary.BigEndian.AppendUint64([]byte{flags &^ flagTimeOffset}, uint64(next))
	if offset != 0 {
		head[0] |= flagTimeOffset
		head = binary.BigEndian.AppendUint64(head, uint64(offset))
	}
	return head
}

// HeadWithoutOffset returns head without its [TimeOffset], which must not be zero. The caller must add that offset to
// each subkey with [ShiftSubkey].
func HeadWithoutOffset(head []byte) []byte { return headWithSubkeys(head[0], NextExpiry(head), 0) }

// ShiftSubkey returns the name and value of a hash's subkey with its expiry time moved by delta milliseconds. An entry
// of the expiry index has the time in its name, and a field has it at the start of its value. The order of names is
// preserved.
func ShiftSubkey(name, value []byte, delta int64) (shiftedName, shiftedValue []byte) {
	if IsExpirySubkey(name) {
		return expirySubkey(ShiftTime(int64(binary.BigEndian.Uint64(name[1:])), delta), name[1+timeBytes:]), value
	}
	at, end, ok := readTime(value, 0)
	if !ok || at == 0 {
		return name, value
	}
	return name, append(binary.AppendUvarint(nil, uint64(ShiftTime(at, delta))), value[end:]...)
}

// storedTime converts an expiry time to the form in which the map's subkeys hold it.
func (m *Map) storedTime(at int64) int64 { return ShiftTime(at, -TimeOffset(m.head)) }

// actualTime is the inverse of storedTime.
func (m *Map) actualTime(stored int64) int64 { return ShiftTime(stored, TimeOffset(m.head)) }
