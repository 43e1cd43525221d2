package commandlog

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
)

// A remembered request lies under 'd', the slot and the request id. Numbers are big endian:
//
//	+---------+---------------+--------------+-------+-------------+--------------+
//	| version | until ms, u64 | made ms, u64 | index | fingerprint | reply        |
//	| 1 B     | 8 B           | 8 B          | 8 B   | 8 B         | see reply    |
//	+---------+---------------+--------------+-------+-------------+--------------+
//
// The times are the shard's clock: the request was executed at made, and is stored until the clock reaches until.
//
// A key of 'e', slot, until (u64) and request id is its entry in the expiry index. The value is a uvarint: the bytes
// that both keys and the stored request take, which are part of Shard.Remembered.
const (
	prefixRequest      = 'd'
	prefixExpiry       = 'e'
	requestVersion     = 1
	requestHeaderBytes = 33
	expiryKeyBytes     = slotKeyBytes + 8 // without the id
)

// executeIdempotent applies an operation with a request id from a legacy log entry, unless an unexpired record of that
// id shows that it is a retry. It stores the reply with the id, even an error reply. It does nothing if the keys span
// slots or the shard's request records have reached their limit, because that release rejected the command then.
func (x *execution) executeIdempotent(op *operation) error {
	s := slot.Of(op.keys[0])
	for _, key := range op.keys[1:] {
		if slot.Of(key) != s {
			return nil // the client got an error
		}
	}
	key := requestKey(s, op.id)
	until, found, err := x.lookupRequest(key)
	if err != nil {
		return err
	}
	if found && x.shard.Clock < until {
		return nil // the client got the stored reply, or an error if the stored request was another command
	}
	if found {
		if err := x.forgetEarly(s, op.id, until); err != nil {
			return err
		}
	}
	if x.shard.Remembered >= maxRememberedBytes {
		return nil // the client got an error
	}
	answer, err := x.writeIfReplyFits(op)
	if err != nil {
		return err
	}
	x.remember(op, s, key, answer)
	return nil
}

// writeIfReplyFits executes a legacy operation whose reply will be stored with its request id. SET with GET is the
// only one whose reply can be large: if the old value is too large to store, it is rejected before it writes.
func (x *execution) writeIfReplyFits(op *operation) (reply, error) {
	if op.kind == kindSet && op.flags&flagGet != 0 {
		old, _, err := x.lookup(op.keys[0])
		if err != nil {
			return nil, err
		}
		if len(old.payload) > maxRememberedReplyBytes {
			return errLargeReply, nil
		}
	}
	return x.write(op)
}

// remember stores the reply of a legacy operation under key, the engine key of its request id, so that a retry is not
// executed again. It also adds the entry in the expiry index by which the sweep deletes the record after its retention.
func (x *execution) remember(op *operation, s katakv.Slot, key []byte, answer reply) {
	until := x.shard.Clock + max(op.retention, 1) // at least 1, so that this entry does not delete the request again
	// The header holds: version, expiry time, execution time, log index and fingerprint of the command.
	data := make([]byte, requestHeaderBytes, requestHeaderBytes+len(answer))
	data[0] = requestVersion
	binary.BigEndian.PutUint64(data[1:], uint64(until))
	binary.BigEndian.PutUint64(data[9:], uint64(x.shard.Clock))
	binary.BigEndian.PutUint64(data[17:], uint64(x.index))
	binary.BigEndian.PutUint64(data[25:], op.fingerprint())
	data = append(data, answer...)

	forget := expiryKey(s, until, op.id)
	cost := len(key) + len(data) + len(forget)
	x.batch.Set(key, data)
	x.batch.Set(forget, binary.AppendUvarint(nil, uint64(cost)))
	x.changes[string(key)] = change{present: true, value: data}
	x.shard.Remembered += int64(cost)
}

// lookupRequest returns the expiry time of the request record under an engine key, even if that time has passed. It
// checks the writes of the current log entry first, because the engine does not have them yet.
func (x *execution) lookupRequest(key []byte) (until int64, found bool, err error) {
	var data []byte
	if c, ok := x.changes[string(key)]; ok {
		if !c.present {
			return 0, false, nil
		}
		data = c.value
	} else if data, err = x.reader.Get(key); errors.Is(err, engine.ErrNotFound) {
		return 0, false, nil
	} else if err != nil {
		return 0, false, fmt.Errorf("read request %x: %w", key, err)
	}
	if len(data) <= requestHeaderBytes || data[0] != requestVersion {
		return 0, false, fmt.Errorf("read request %x: it begins with %x",
			key, data[:min(len(data), requestHeaderBytes)])
	}
	return int64(binary.BigEndian.Uint64(data[1:])), true, nil
}

func requestKey(s katakv.Slot, id []byte) []byte {
	return append([]byte{prefixRequest, byte(s >> 8), byte(s)}, id...)
}

// expiryKey returns the engine key of a request's entry in the expiry index.
func expiryKey(s katakv.Slot, until int64, id []byte) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{prefixExpiry, byte(s >> 8), byte(s)}, uint64(until)), id...)
}
