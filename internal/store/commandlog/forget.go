package commandlog

import (
	"encoding/binary"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/engine"
)

// forgetEarly deletes an expired request record before the periodic sweep reaches it, so that its request id can be
// stored again. until is the record's expiry time, which is part of the key of its expiry index entry.
func (x *execution) forgetEarly(s katakv.Slot, id []byte, until int64) error {
	key := expiryKey(s, until, id)
	value, err := x.reader.Get(key)
	if err != nil {
		return fmt.Errorf("read when to forget request %q: %w", id, err)
	}
	return x.forget(key, value, s, id)
}

// forget deletes the stored reply for a request id, and its entry in the expiry index, which is given as key and value.
// The value is the size of both records, which is subtracted from the shard's total of stored requests.
func (x *execution) forget(key, value []byte, s katakv.Slot, id []byte) error {
	cost, size := binary.Uvarint(value)
	if size <= 0 || size != len(value) || cost > maxRememberedBytes {
		return fmt.Errorf("corrupt request record: invalid size %x", value)
	}
	request := requestKey(s, id)
	x.batch.Delete(key)
	x.batch.Delete(request)
	// The reader does not see the batch, so later operations of this entry need the deletion in changes.
	if x.reads {
		x.changes[string(request)] = change{}
	}
	x.shard.Remembered -= int64(cost)
	if x.shard.Remembered < 0 {
		return fmt.Errorf("the shard remembers %d bytes of requests", x.shard.Remembered)
	}
	return nil
}

// sweepDue reports whether this entry must delete expired requests.
func (x *execution) sweepDue() bool {
	return x.shard.Remembered > 0 && x.shard.Slots != nil && x.shard.Clock >= x.shard.SweepAt
}

// sweep deletes expired request records while a legacy log entry is applied. It examines at most steps records, and
// leaves a cursor in SweepSlot at which the next entry resumes. After the shard's last slot it schedules the next
// round.
func (x *execution) sweep(steps int) error {
	s := x.shard
	if s.SweepSlot < s.Slots.First {
		s.SweepSlot = s.Slots.First
	}
	for steps > 0 {
		done, err := x.sweepFrom(&steps)
		if err != nil {
			return err
		}
		if done {
			s.SweepSlot, s.SweepAt = 0, s.Clock+sweepInterval
			break
		}
	}
	return nil
}

// sweepFrom scans the expiry index of request records from the cursor SweepSlot on, and deletes those that have
// expired. Each record uses up one of steps. It stops at the first record that has not expired, or when the steps run
// out. done reports that the scan has reached the end of the shard.
func (x *execution) sweepFrom(steps *int) (done bool, err error) {
	s := x.shard
	if s.SweepSlot > s.Slots.Last {
		return true, nil
	}
	done = true
	span := engine.Span{
		Start: binary.BigEndian.AppendUint16([]byte{prefixExpiry}, uint16(s.SweepSlot)),
		End:   binary.BigEndian.AppendUint16([]byte{prefixExpiry}, uint16(s.Slots.Last)+1),
	}
	scan := func(key, value []byte) bool {
		if len(key) <= expiryKeyBytes || len(key) > expiryKeyBytes+maxRequestIDBytes {
			err = fmt.Errorf("malformed request expiry key %x", key)
			return false
		}
		at := katakv.Slot(binary.BigEndian.Uint16(key[1:]))
		until, id := int64(binary.BigEndian.Uint64(key[slotKeyBytes:])), key[expiryKeyBytes:]
		s.SweepSlot = at
		if *steps == 0 {
			done = false
			return false
		}
		*steps--
		// The index is sorted by slot and then by expiry time, so the rest of this slot has not expired either. The
		// caller starts a new scan at the next slot.
		if until > s.Clock {
			s.SweepSlot, done = at+1, false
			return false
		}
		err = x.forget(key, value, at, id)
		return err == nil
	}
	if failure := x.reader.Scan(span, scan); failure != nil {
		err = fmt.Errorf("look for requests to forget: %w", failure)
	}
	return done, err
}
