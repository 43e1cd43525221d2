package layout

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// Expired collects the records that the entry deletes because they have expired, and their expiry markers.
//
// A leader's overlay leaves out these effects, of which there may be many. Later requests need not see them before the
// engine does: the records count as absent anyway, and a write to such a key deletes the marker again.
type Expired struct {
	Records, markers [][]byte // engine keys
	buf              []byte   // buffer that holds the keys
	Bytes            int      // length of the encoded effects
}

// Clear forgets all records and keeps the memory.
func (x *Expired) Clear() {
	clear(x.Records)
	clear(x.markers)
	x.Records, x.markers, x.buf, x.Bytes = x.Records[:0], x.markers[:0], x.buf[:0], 0
}

// Empty reports whether there are no records.
func (x *Expired) Empty() bool { return len(x.markers) == 0 }

// Add queues the deletion of an expired key for the pending entry: that of its record, and that of its expiry marker,
// whose engine key is marker. Both engine keys are copied into one shared buffer, which avoids two allocations per key.
func (x *Expired) Add(database uint8, key, marker []byte) {
	from := len(x.buf)
	x.buf = AppendRecordKey(x.buf, database, key)
	middle := len(x.buf)
	x.buf = append(x.buf, marker...)
	x.Records = append(x.Records, x.buf[from:middle:middle])
	x.markers = append(x.markers, x.buf[middle:len(x.buf):len(x.buf)])
}

// Size returns the approximate size of the encoded effects.
func (x *Expired) Size() int { return len(x.buf) + len(x.markers)*2*(1+binary.MaxVarintLen16) }

// AppendTo appends the deletions of the expired records and their markers to the effects of an entry, and sets x.Bytes
// to their encoded size. They are sorted by key, because the engine applies neighbouring keys faster.
func (x *Expired) AppendTo(dst []byte) []byte {
	from := len(dst)
	for _, keys := range [][][]byte{x.Records, x.markers} {
		slices.SortFunc(keys, bytes.Compare)
		for _, key := range keys {
			dst = AppendEffect(dst, EffectDelete, key, nil)
		}
	}
	x.Bytes = len(dst) - from
	return dst
}
