package layout

import (
	"encoding/binary"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
)

// ClockStep describes the latest discontinuity of a shard's expiry time. It is part of the [Meta], and the data of an
// entry with [EntryClockStep]. All numbers are big endian, and times are in milliseconds:
//
//	+-------+------+------+----------+-------+----------+---------+
//	| index | from | time | distance | shift | undoable | pending |
//	| u64   | u64  | u64  | i64      | i64   | u64      | 1 B     |
//	+-------+------+------+----------+-------+----------+---------+
//
// A step with a shift preserves TTLs: the expiry times of records move by as much as the shard's time. That takes
// effect at once, because readers pass each record through [ClockStep.Rebase]. The leader then rewrites the stored
// records in the background, and clears Pending.
type ClockStep struct {
	// Index is that of the step's entry; zero if the shard has never stepped.
	Index katakv.Index
	// From is the first index whose records are shifted. Earlier ones were written by a clock that was right.
	From katakv.Index
	// Time is the shard's time after the step, and Distance how far the step has moved it.
	Time, Distance int64
	// Shift is added to the expiry times of the records that were written from From up to Index.
	Shift int64
	// Undoable is the sum of the recent steps back that no step forward has undone.
	Undoable int64
	// Pending is set while some stored records may lack the shift.
	Pending bool
}

const clockStepBytes = 49

// Rebase converts a stored record to the shard's time after the step, and reports whether that changed it. A changed
// record gets the step's revision: that distinguishes it from unconverted ones, and fails the validation of a
// transaction that has read the stored one. The stored payload is not modified.
func (s *ClockStep) Rebase(r *Record) bool { return s.Pending && s.rebase(r) }

// rebase adjusts a stored record to a correction of the shard's clock: it shifts the expiry times of the key and of its
// hash fields by s.Shift, which preserves their TTLs. It reports whether it has changed r. Records without an expiry
// time, and those written since the step, need no shift. A shifted record gets the step's revision, so it is never
// shifted twice.
func (s *ClockStep) rebase(r *Record) bool {
	index, first := r.Revision.Index(), NextFieldExpiry(r)
	if first == 0 || r.ExpireAt != 0 && r.ExpireAt < first {
		first = r.ExpireAt
	}
	if first == 0 || r.ExpireAt == Unfinished || index >= s.Index {
		return false
	}
	// Records from before s.From were written with a correct clock, and keep their times. The exception is a key or
	// field that had expired before a step back: without the shift it would reappear.
	if revives := s.Shift < 0 && first <= s.Time-s.Shift; index < s.From && !revives {
		return false
	}
	r.Revision, r.ExpireAt = katakv.NewRevision(s.Index, 0), collection.ShiftTime(r.ExpireAt, s.Shift)
	if NextFieldExpiry(r) != 0 {
		r.Payload = collection.ShiftHead(r.Payload, s.Shift)
	}
	return true
}

// Entry returns the payload of the entry that makes s the latest step of a shard with these slots. The entry sets the
// shard's time to time, unless that is zero.
func (s *ClockStep) Entry(slots *slot.Range, time int64) []byte {
	head := Entry{
		Level: byte(LevelClockSteps), Flags: EntrySlots | EntryClockStep, Slots: slots, Stamp: Stamp{Time: time},
	}
	return s.appendTo(AppendEntryHead(nil, &head))
}

// IsClockStep reports whether an entry's payload is a clock step.
func IsClockStep(data []byte) bool {
	return len(data) > 2 && data[0] == EntryVersion && data[2]&EntryClockStep != 0
}

func (s *ClockStep) appendTo(dst []byte) []byte {
	for _, n := range [...]int64{int64(s.Index), int64(s.From), s.Time, s.Distance, s.Shift, s.Undoable} {
		dst = binary.BigEndian.AppendUint64(dst, uint64(n))
	}
	return AppendFlag(dst, s.Pending)
}

// DecodeClockStep decodes a correction of a shard's clock, from the Data of an entry with [EntryClockStep] or from a
// Meta. It rejects times beyond MaxStamp, so that sums with them cannot overflow.
func DecodeClockStep(data []byte) (ClockStep, error) {
	if len(data) != clockStepBytes {
		return ClockStep{}, fmt.Errorf("clock step of %d bytes, want %d", len(data), clockStepBytes)
	}
	s := ClockStep{
		Index: katakv.Index(binary.BigEndian.Uint64(data)), From: katakv.Index(binary.BigEndian.Uint64(data[8:])),
		Time: int64(binary.BigEndian.Uint64(data[16:])), Distance: int64(binary.BigEndian.Uint64(data[24:])),
		Shift: int64(binary.BigEndian.Uint64(data[32:])), Undoable: int64(binary.BigEndian.Uint64(data[40:])),
		Pending: data[48] == 1,
	}
	if s.Index == 0 || s.Index > katakv.MaxRevision.Index() || data[48] > 1 || s.Undoable < 0 ||
		max(s.Time, s.Distance, s.Shift, s.Undoable) > MaxStamp || min(s.Time, s.Distance, s.Shift) < -MaxStamp {
		return ClockStep{}, fmt.Errorf("malformed clock step %x", data)
	}
	return s, nil
}
