package commandlog

import (
	"encoding/binary"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/engine"
)

// forgetEarly deletes an expired request before the sweep reaches it.
func (x *execution) forgetEarly(s katakv.Slot, id []byte, until int64) error {
	key := forgetKey(s, until, id)
	value, err := x.reader.Get(key)
	if err != nil {
		return fmt.Errorf("read when to forget request %q: %w", id, err)
	}
	return x.forget(key, value, s, id)
}

// forget deletes a request and its 'e' key.
func (x *execution) forget(key, value []byte, s katakv.Slot, id []byte) error {
	cost, size := binary.Uvarint(value)
	if size <= 0 || size != len(value) || cost > maxRememberedBytes {
		return fmt.Errorf("corrupt request record: invalid size %x", value)
	}
	request := requestKey(s, id)
	x.batch.Delete(key)
	x.batch.Delete(request)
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

// sweep continues the round of deleting expired requests, for a number of steps.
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

// sweepFrom deletes expired requests of the next slot that has stored requests. It returns true if no slot is left.
func (x *execution) sweepFrom(steps *int) (done bool, err error) {
	s := x.shard
	if s.SweepSlot > s.Slots.Last {
		return true, nil
	}
	done = true
	span := engine.Span{
		Start: binary.BigEndian.AppendUint16([]byte{prefixForget}, uint16(s.SweepSlot)),
		End:   binary.BigEndian.AppendUint16([]byte{prefixForget}, uint16(s.Slots.Last)+1),
	}
	scan := func(key, value []byte) bool {
		if len(key) <= forgetKeyBytes || len(key) > forgetKeyBytes+maxRequestIDBytes {
			err = fmt.Errorf("malformed request expiry key %x", key)
			return false
		}
		at := katakv.Slot(binary.BigEndian.Uint16(key[1:]))
		until, id := int64(binary.BigEndian.Uint64(key[slotKeyBytes:])), key[forgetKeyBytes:]
		s.SweepSlot = at
		if *steps == 0 {
			done = false
			return false
		}
		*steps--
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
