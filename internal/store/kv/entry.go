package kv

import (
	"encoding/binary"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
)

// The payload of a Raft entry lists the effects that the leader's evaluation of commands has on the engine:
//
//	+---------+-------+-------+-----------------+---------------+--------------------+----------+------------+
//	| version | level | flags | clock (uvarint) | time (varint) | slots: first, last | [memory] | effects    |
//	| 1 B, 3  | 1 B   | 1 B   | 6 B             | 1..2 B        | 2 B + 2 B, with 1  | with 2   | to the end |
//	+---------+-------+-------+-----------------+---------------+--------------------+----------+------------+
//
//	memory:  remembered, sweep at, sweep slot (uvarints): the new values of these fields of the Meta;
//	         with flag 32 then the new number of records of transactions (uvarint);
//	         with flag 64 then the length (uvarint) and bytes of the [annotations]
//	effect:  1 (put)           key value
//	         2 (delete)        key
//	         3 (delete range)  first key, end key (exclusive)
//
// Keys and values are encoded as a uvarint length and the bytes. Flag 4 marks the index at which replicas are audited.
// In place of effects, flag 8 has a split, and flag 16 a change of the history. Clock and time are the shard's clocks,
// see [Stamp]; time is encoded as its difference from clock. The slots are those of the shard when the entry was made:
// if the shard has other slots when the entry is applied, the entry has no effect. The level is the feature level that
// a program needs to apply the entry.
//
// Entries of the versions 1 and 2 hold commands: see package commandlog. Raft's own empty entries have no payload.
const (
	entryVersion = 3

	entrySlots   = 1
	entryMemory  = 2
	entryAudit   = 4
	entrySplit   = 8
	entryHistory = 16
	// entryTransactions needs feature level 10.
	entryTransactions = 32
	// entryAnnotated needs feature level 11.
	entryAnnotated = 64

	// maxStamp limits clocks that are read. It is far beyond any date, and sums with it do not overflow.
	maxStamp = 1 << 60
	// sweepEnd is the end (exclusive) of the values of [Meta.SweepSlot].
	sweepEnd = 2 * katakv.SlotCount
	// maxMemoryBytes is the highest value of [Meta.Remembered] that an entry can hold.
	maxMemoryBytes = katakv.MaxRememberedBytes * 2
)

// effect is the kind of a change to the engine.
type effect byte

const (
	effectPut         effect = 1
	effectDelete      effect = 2
	effectDeleteRange effect = 3
)

// memory is the part of a shard's Meta about remembered requests.
type memory struct {
	remembered, sweepAt int64
	sweepSlot           katakv.Slot
}

// entry is the decoded head of a payload; data is the rest, which holds the effects or a split.
type entry struct {
	level  byte // zero means 1
	flags  byte
	stamp  Stamp
	slots  *slot.Range
	memory memory
	// transactions is the new value of [Meta.Transactions], with entryTransactions.
	transactions int64
	annotations  []byte // with entryAnnotated
	data         []byte
}

func appendEntryHead(dst []byte, e *entry) []byte {
	dst = append(dst, entryVersion, max(e.level, byte(feature.Level1)), e.flags)
	dst = binary.AppendUvarint(dst, uint64(e.stamp.Clock))
	dst = binary.AppendVarint(dst, e.stamp.Time-e.stamp.Clock)
	if e.flags&entrySlots != 0 {
		dst = AppendSlots(dst, e.slots)
	}
	if e.flags&entryMemory != 0 {
		dst = appendUvarints(dst, uint64(e.memory.remembered), uint64(e.memory.sweepAt), uint64(e.memory.sweepSlot))
	}
	if e.flags&entryTransactions != 0 {
		dst = binary.AppendUvarint(dst, uint64(e.transactions))
	}
	if e.flags&entryAnnotated != 0 {
		dst = append(binary.AppendUvarint(dst, uint64(len(e.annotations))), e.annotations...)
	}
	return dst
}

// DecodeEntry decodes the head of a payload, which must not be empty. The result aliases data. A payload that needs a
// newer program is refused.
func DecodeEntry(data []byte) (e entry, err error) {
	if len(data) < 4 || data[0] != entryVersion {
		return e, fmt.Errorf("entry of version %d: a newer katakv wrote it: start that one", data[0])
	}
	if err := placement.CheckLevel(0, katakv.FeatureLevel(data[1])); err != nil {
		return e, err
	}
	e.level, e.flags = data[1], data[2]
	if e.flags&^(entrySlots|entryMemory|entryAudit|entrySplit|entryHistory|entryTransactions|entryAnnotated) != 0 {
		return e, fmt.Errorf("entry with flags %#x", e.flags)
	}
	r := Decoder{data: data[3:]}
	e.stamp.Clock = int64(r.uvarint(maxStamp))
	e.stamp.Time = e.stamp.Clock + r.varint(maxStamp)
	if e.flags&entrySlots != 0 {
		if e.slots, err = DecodeSlots(r.take(slotsBytes)); err != nil {
			return e, err
		}
	}
	if e.flags&entryMemory != 0 {
		e.memory.remembered = int64(r.uvarint(maxMemoryBytes))
		e.memory.sweepAt = int64(r.uvarint(maxStamp * 2))
		e.memory.sweepSlot = katakv.Slot(r.uvarint(sweepEnd))
	}
	if e.flags&entryTransactions != 0 {
		e.transactions = int64(r.uvarint(maxStamp))
	}
	if e.flags&entryAnnotated != 0 {
		e.annotations = r.bytes()
	}
	if e.data = r.data; r.failed {
		return e, fmt.Errorf("entry of %d bytes whose head is cut short", len(data))
	}
	return e, nil
}

// appendEffect appends an encoded effect. value is ignored for effectDelete, and is the exclusive end of the range for
// effectDeleteRange.
func appendEffect(dst []byte, kind effect, key, value []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kind)), uint64(len(key)))
	dst = append(dst, key...)
	if kind == effectDelete {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(len(value)))
	return append(dst, value...)
}

// takeEffect decodes the effect at the front of data, which must not be empty. The results alias data.
func takeEffect(data []byte) (kind effect, key, value, rest []byte, err error) {
	r := Decoder{data: data[1:]}
	kind = effect(data[0])
	key = r.bytes()
	if kind != effectDelete {
		value = r.bytes()
	}
	backwards := kind == effectDeleteRange && string(key) >= string(value)
	if r.failed || len(key) == 0 || kind < effectPut || kind > effectDeleteRange || backwards {
		return 0, nil, nil, nil, fmt.Errorf("effect of kind %d in %d bytes", kind, len(data))
	}
	return kind, key, value, r.data, nil
}

// Stamp holds the values of a shard's two clocks, in milliseconds since 1970. Neither ever goes back.
type Stamp struct {
	// Clock decides when requests are forgotten. It runs evenly, even when wall clocks jump.
	Clock int64
	// Time decides when keys expire. It follows the wall clocks of nodes whose clocks agree.
	Time int64
}

// write is one effect. Its slices may alias the operation that caused it.
type write struct {
	effect effect
	key    []byte
	value  []byte // unused for a record
	// record is the value of a client's key, else nil. It is encoded with the entry. A pointer keeps the writes small:
	// a large collection has very many, of which one is a record.
	record *record
}

// size returns the approximate size of the write in the encoded entry.
func (w *write) size() int {
	if w.record != nil {
		return len(w.key) + w.record.bytes() + 2*binary.MaxVarintLen32
	}
	return len(w.key) + len(w.value) + 2*binary.MaxVarintLen32
}

// eachEffect calls visit for the effects of an entry in order, and stops at the first error.
func (e *entry) eachEffect(visit func(kind effect, key, value []byte) error) error {
	for data := e.data; len(data) > 0; {
		kind, key, value, rest, err := takeEffect(data)
		if err == nil {
			err = visit(kind, key, value)
		}
		if err != nil {
			return err
		}
		data = rest
	}
	return nil
}
