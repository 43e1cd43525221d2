package commandlog

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
)

// A record lies under 'k', the slot and the client's key. Numbers are big endian:
//
//	+--------------+-------+------------------+------------------+---------+
//	| version|type | flags | expireAt ms, u64 | revision, u64    | payload |
//	| 4 + 4 bits   | 1 B   | 8 B              | 8 B              | rest    |
//	+--------------+-------+------------------+------------------+---------+
//
// No release that wrote commands made a key expire: expireAt is zero.
const (
	prefixRecord      = 'k'
	slotKeyBytes      = 3 // a prefix and a slot
	recordHead        = 0x10
	recordHeaderBytes = 18
)

// record is the decoded record of a key.
type record struct {
	revision katakv.Revision
	payload  []byte
}

// change is a record or stored request that the entry has written or deleted. Its value may point into the entry.
type change struct {
	present  bool
	value    []byte
	revision katakv.Revision
}

func recordKey(key []byte) []byte {
	s := slot.Of(key)
	return append(append(make([]byte, 0, slotKeyBytes+len(key)), prefixRecord, byte(s>>8), byte(s)), key...)
}

// lookup returns the revision and string value of a key while a legacy log entry is applied. It checks the entry's own
// writes first, because the engine does not have them yet. The payload is a copy, which the caller may change.
func (x *execution) lookup(key []byte) (record, bool, error) {
	k := recordKey(key)
	if c, ok := x.changes[string(k)]; ok {
		return record{revision: c.revision, payload: append([]byte{}, c.value...)}, c.present, nil
	}
	data, err := x.reader.Get(k)
	if errors.Is(err, engine.ErrNotFound) {
		return record{}, false, nil
	}
	if err != nil {
		return record{}, false, fmt.Errorf("read key %q: %w", key, err)
	}
	if len(data) < recordHeaderBytes || data[0] != recordHead || data[1] != 0 {
		return record{}, false, fmt.Errorf("read key %q: its record begins with %x",
			key, data[:min(len(data), recordHeaderBytes)])
	}
	return record{
		revision: katakv.Revision(binary.BigEndian.Uint64(data[10:])),
		payload:  data[recordHeaderBytes:],
	}, true, nil
}

// revision returns the revision that records get from the current operation.
func (x *execution) revision() katakv.Revision { return katakv.NewRevision(x.index, x.position) }

// put writes a string for a legacy log entry, in the record format of the release that wrote the entry: type byte,
// flags, an expiry time of zero, revision and value. value must not change until the entry is applied.
func (x *execution) put(key, value []byte) {
	revision := x.revision()
	k, v := x.batch.SetDeferred(slotKeyBytes+len(key), recordHeaderBytes+len(value))
	k[0] = prefixRecord
	binary.BigEndian.PutUint16(k[1:], uint16(slot.Of(key)))
	copy(k[slotKeyBytes:], key)
	v[0], v[1] = recordHead, 0
	binary.BigEndian.PutUint64(v[2:], 0)
	binary.BigEndian.PutUint64(v[10:], uint64(revision))
	copy(v[recordHeaderBytes:], value)
	// The reader does not see the batch, so later operations of this entry need the write in changes.
	if x.reads {
		x.changes[string(k)] = change{present: true, value: value, revision: revision}
	}
}

func (x *execution) remove(key []byte) {
	k := recordKey(key)
	x.batch.Delete(k)
	x.changes[string(k)] = change{}
}
