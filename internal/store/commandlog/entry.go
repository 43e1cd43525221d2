package commandlog

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
)

// The payload of an entry:
//
//	+---------+-------+-------------------+-----------------+--------------+
//	| version | flags | stamp ms (uvarint)| count (uvarint) | operations   |
//	| 1 B     | 1 B   | 6 B               | 1..3 B          | see decode   |
//	+---------+-------+-------------------+-----------------+--------------+
//
// Flag 1 is set if some operation needs the current value of a key or a stored request. The stamp moves the shard's
// clock forward to at least this time, in milliseconds since 1970; zero means none. Version 1 has no stamp.
const (
	unstampedVersion = 1
	stampedVersion   = 2
	entryReads       = 1
)

// splitPrefix is the start of an entry with a split: version, flags, no stamp, one operation, its kind.
var splitPrefix = []byte{stampedVersion, entryReads, 0, 1, byte(kindSplit)}

// Shard is the state of a replica that entries change, besides its keys.
type Shard struct {
	// Slots is nil for the meta shard.
	Slots *slot.Range
	// Clock is the shard's clock in milliseconds since 1970. It never goes back, and only stamps of entries move it.
	Clock int64
	// Remembered is how many bytes the stored requests take.
	Remembered int64
	// SweepAt is the clock from which the next entry deletes expired requests, and SweepSlot the slot at which it
	// continues.
	SweepAt   int64
	SweepSlot katakv.Slot
}

// SystemOperations are the operations of an entry that do not concern keys. The caller carries them out in this order.
// The slices point into the entry.
type SystemOperations struct {
	// MapChanges are encoded changes of the cluster map; only the meta shard has any. One that cannot be decoded or
	// does not fit the map changes nothing and is no error: its client got an error then.
	MapChanges [][]byte
	// Split is the encoded split of the shard; nil for none. It is then the only operation of the entry. The split may
	// have been carried out before.
	Split []byte
	// Audit says that the entry marks the point of an audit.
	Audit bool
}

// HoldsCommands reports whether the payload of an entry contains commands, as earlier releases wrote it.
func HoldsCommands(data []byte) bool {
	return len(data) > 0 && (data[0] == unstampedVersion || data[0] == stampedVersion)
}

// IsSplit reports whether an entry's payload is a split of the shard.
func IsSplit(data []byte) bool { return bytes.HasPrefix(data, splitPrefix) }

// Apply executes a Raft entry that an earlier release wrote, with commands instead of effects, and adds its changes to
// b. r must contain the changes of all earlier entries, so b must hold none for this shard. An empty payload, as Raft's
// own entries have, does nothing. After an error b and s may have a part of the entry's changes, and neither may be
// used.
func Apply(r engine.Reader, b engine.Batch, s *Shard, index katakv.Index, data []byte) (SystemOperations, error) {
	if len(data) == 0 {
		return SystemOperations{}, nil
	}
	h, data, err := takeHeader(data)
	if err != nil {
		return SystemOperations{}, err
	}
	x := execution{reader: r, batch: b, shard: s, index: index, reads: h.reads}
	if h.reads {
		x.changes = make(map[string]change)
	}
	s.Clock = max(s.Clock, h.stamp)
	// Entries also delete expired request ids. The amount of work depends only on the entry, so all replicas delete the
	// same ones.
	if h.stamp > 0 && x.sweepDue() {
		if err := x.sweep(sweepSteps + sweepStepsPerOperation*h.count); err != nil {
			return SystemOperations{}, err
		}
	}
	var op operation
	for i := range h.count {
		x.position = i
		if data, err = decodeOperation(&op, data); err == nil {
			err = x.execute(&op)
		}
		if err != nil {
			return SystemOperations{}, fmt.Errorf("operation %d: %w", i, err)
		}
	}
	if len(data) != 0 {
		return SystemOperations{}, fmt.Errorf("corrupt entry: %d extra bytes after %d operations", len(data), h.count)
	}
	if x.systemOps.Split != nil && h.count != 1 {
		return SystemOperations{}, fmt.Errorf("a split among %d operations", h.count)
	}
	return x.systemOps, nil
}

// header is the part of an entry before its operations.
type header struct {
	reads bool
	stamp int64 // zero: none
	count int
}

// takeHeader decodes the header of a legacy log entry that holds commands: version, flags, timestamp (version 2 only)
// and number of operations. It returns the encoded operations that follow.
func takeHeader(data []byte) (h header, rest []byte, err error) {
	if len(data) < 3 {
		return h, nil, fmt.Errorf("corrupt log entry: truncated header in %d bytes", len(data))
	}
	if !HoldsCommands(data) || data[1]&^entryReads != 0 {
		return h, nil, fmt.Errorf("entry of version %d, flags %#x, holds no commands", data[0], data[1])
	}
	h.reads, rest = data[1]&entryReads != 0, data[2:]
	if data[0] == stampedVersion {
		stamp, size := binary.Uvarint(rest)
		if size <= 0 || stamp > maxStamp {
			return h, nil, fmt.Errorf("entry with a stamp of %d ms", stamp)
		}
		h.stamp, rest = int64(stamp), rest[size:]
	}
	n, size := binary.Uvarint(rest)
	if size <= 0 || n > maxArgs || n > uint64(len(data)) {
		return h, nil, fmt.Errorf("entry with a count of %d operations in %d bytes", n, len(data))
	}
	h.count = int(n)
	return h, rest[size:], nil
}
