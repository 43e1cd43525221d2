package layout

import (
	"encoding/binary"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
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
//	         with flag 64 then the length (uvarint) and bytes of the annotations
//	effect:  1 (put)           key value
//	         2 (delete)        key
//	         3 (delete range)  first key, end key (exclusive)
//	         4 (touch)         key value: a put of a record that changes no data, from feature level 16 on
//
// Keys and values are encoded as a uvarint length and the bytes. Flag 4 marks the index at which replicas are audited.
// In place of effects, flag 8 has a split, flag 16 a change of the history, and flag 128 a [ClockStep]. Clock and time
// are the shard's clocks, see [Stamp]; time is encoded as its difference from clock. The slots are those of the shard
// when the entry was made: if the shard has other slots when the entry is applied, the entry has no effect. The level
// is the feature level that a program needs to apply the entry.
//
// Entries of the versions 1 and 2 hold commands: see package commandlog. Raft's own empty entries have no payload.
const (
	EntryVersion = 3

	EntrySlots   = 1
	EntryMemory  = 2
	EntryAudit   = 4
	EntrySplit   = 8
	EntryHistory = 16
	// EntryTransactions needs feature level 10.
	EntryTransactions = 32
	// EntryAnnotated needs feature level 11.
	EntryAnnotated = 64
	// EntryClockStep needs feature level 13.
	EntryClockStep = 128
	// EntryWithoutEffects are the flags of entries whose data is not a list of effects.
	EntryWithoutEffects = EntrySplit | EntryHistory | EntryClockStep

	// MaxStamp limits clocks that are read. It is far beyond any date, and sums with it do not overflow.
	MaxStamp = 1 << 60
	// sweepEnd is the end (exclusive) of the values of [Meta.SweepSlot].
	sweepEnd = 2 * katakv.SlotCount
	// MaxMemoryBytes is the highest value of [Meta.Remembered] that an entry below [LevelLargeMemory] can hold.
	// Later entries can hold that of all shards together, which a restore may put into one.
	MaxMemoryBytes = katakv.MaxRememberedBytes * 2
)

// Effect is the kind of a change to the engine.
type Effect byte

// The kinds of effects.
const (
	EffectPut         Effect = 1
	EffectDelete      Effect = 2
	EffectDeleteRange Effect = 3
	// EffectTouch encodes a put with [Write.Touch]. [TakeEffect] returns it as EffectPut.
	EffectTouch Effect = 4
)

// Memory is the part of a shard's Meta about remembered requests: those whose replies are stored for retries.
type Memory struct {
	Remembered, SweepAt int64
	SweepSlot           katakv.Slot
}

// Entry is the decoded header of a Raft entry's payload. Data is the rest, which holds the effects or a split.
type Entry struct {
	Level  byte // zero means 1
	Flags  byte
	Stamp  Stamp
	Slots  *slot.Range
	Memory Memory
	// Transactions is the new value of [Meta.Transactions], with EntryTransactions.
	Transactions int64
	Annotations  []byte // with EntryAnnotated
	Data         []byte
}

// AppendEntryHead appends the header of a Raft entry's payload: everything that precedes its Data, which usually holds
// the effects. The header has the feature level that a replica needs to apply the entry, the shard's clocks, and the
// optional fields that e.Flags selects. Time is stored as its difference from Clock, which takes fewer bytes.
func AppendEntryHead(dst []byte, e *Entry) []byte {
	dst = append(dst, EntryVersion, max(e.Level, byte(LevelEffects)), e.Flags)
	dst = binary.AppendUvarint(dst, uint64(e.Stamp.Clock))
	dst = binary.AppendVarint(dst, e.Stamp.Time-e.Stamp.Clock)
	if e.Flags&EntrySlots != 0 {
		dst = AppendSlots(dst, e.Slots)
	}
	if e.Flags&EntryMemory != 0 {
		dst = AppendUvarints(dst, uint64(e.Memory.Remembered), uint64(e.Memory.SweepAt), uint64(e.Memory.SweepSlot))
	}
	if e.Flags&EntryTransactions != 0 {
		dst = binary.AppendUvarint(dst, uint64(e.Transactions))
	}
	if e.Flags&EntryAnnotated != 0 {
		dst = append(binary.AppendUvarint(dst, uint64(len(e.Annotations))), e.Annotations...)
	}
	return dst
}

// DecodeEntry decodes the header of a Raft entry's payload, which must not be empty. The rest, usually the effects, is
// returned undecoded in Data. The result aliases data. A payload of a newer version or feature level is rejected,
// because a replica that misread it would diverge from the others.
func DecodeEntry(data []byte) (e Entry, err error) {
	if len(data) < 4 || data[0] != EntryVersion {
		return e, fmt.Errorf("entry of version %d: written by a newer KataKV; upgrade this node", data[0])
	}
	if err := placement.CheckLevel(0, katakv.FeatureLevel(data[1])); err != nil {
		return e, err
	}
	e.Level, e.Flags = data[1], data[2]
	if e.Flags&EntryClockStep != 0 && katakv.FeatureLevel(e.Level) < LevelClockSteps {
		return e, fmt.Errorf("log entry has unknown flags %#x", e.Flags)
	}
	r := codec.Decoder{Data: data[3:]}
	e.Stamp.Clock = int64(r.Uvarint(MaxStamp))
	e.Stamp.Time = e.Stamp.Clock + r.Varint(MaxStamp)
	if e.Flags&EntrySlots != 0 {
		if e.Slots, err = DecodeSlots(r.Take(slotsBytes)); err != nil {
			return e, err
		}
	}
	if e.Flags&EntryMemory != 0 {
		// Remembered is the size of the replies that are stored for retries. From this feature level on, a restore may
		// put those of all shards into one.
		most := uint64(MaxMemoryBytes)
		if katakv.FeatureLevel(e.Level) >= LevelLargeMemory {
			most *= katakv.MaxShards
		}
		e.Memory.Remembered = int64(r.Uvarint(most))
		e.Memory.SweepAt = int64(r.Uvarint(MaxStamp * 2))
		e.Memory.SweepSlot = katakv.Slot(r.Uvarint(sweepEnd))
	}
	if e.Flags&EntryTransactions != 0 {
		e.Transactions = int64(r.Uvarint(MaxStamp))
	}
	if e.Flags&EntryAnnotated != 0 {
		e.Annotations = r.Bytes()
	}
	if e.Data = r.Data; r.Failed {
		return e, fmt.Errorf("corrupt log entry: truncated header in %d bytes", len(data))
	}
	return e, nil
}

// AppendEffect appends an encoded effect. value is ignored for EffectDelete, and is the exclusive end of the range for
// EffectDeleteRange.
func AppendEffect(dst []byte, kind Effect, key, value []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kind)), uint64(len(key)))
	dst = append(dst, key...)
	if kind == EffectDelete {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(len(value)))
	return append(dst, value...)
}

// TakeEffect decodes the first effect (a put, a delete or a range deletion) in the body of a Raft entry, and returns
// the remaining bytes as rest. data must not be empty. For a range deletion, value is the exclusive end, which must
// sort after key. The results alias data.
func TakeEffect(data []byte) (kind Effect, key, value, rest []byte, err error) {
	r := codec.Decoder{Data: data[1:]}
	kind = Effect(data[0])
	if kind == EffectTouch {
		kind = EffectPut
	}
	key = r.Bytes()
	if kind != EffectDelete {
		value = r.Bytes()
	}
	backwards := kind == EffectDeleteRange && string(key) >= string(value)
	if r.Failed || len(key) == 0 || kind < EffectPut || kind > EffectDeleteRange || backwards {
		return 0, nil, nil, nil, fmt.Errorf("malformed effect of kind %d in %d bytes", kind, len(data))
	}
	return kind, key, value, r.Data, nil
}

// IsTouch reports whether the first effect in data, which must not be empty, is a put with [Write.Touch].
func IsTouch(data []byte) bool { return Effect(data[0]) == EffectTouch }

// Stamp holds the values of a shard's two clocks, in milliseconds since 1970. Only a [ClockStep] moves
// Time back, and nothing moves Clock back.
type Stamp struct {
	// Clock decides when requests are forgotten. It runs evenly, even when wall clocks jump.
	Clock int64
	// Time decides when keys expire. It follows the wall clocks of nodes whose clocks agree.
	Time int64
}

// Write is one effect. Its slices may alias the operation that caused it.
type Write struct {
	Effect Effect
	// Touch marks the put of a record that changes no data: see [collection.Store.Touch].
	Touch bool
	Key   []byte
	Value []byte // unused for a record
	// Record is the value of a client's key, else nil. It is encoded with the entry. A pointer keeps the writes small:
	// a large collection has very many, of which one is a record.
	Record *Record
}

// Size returns the approximate size of the write in the encoded entry.
func (w *Write) Size() int {
	if w.Record != nil {
		return len(w.Key) + w.Record.Bytes() + 2*binary.MaxVarintLen32
	}
	return len(w.Key) + len(w.Value) + 2*binary.MaxVarintLen32
}

// EachEffect calls visit for the effects of an entry in order, and stops at the first error.
func (e *Entry) EachEffect(visit func(kind Effect, key, value []byte) error) error {
	for data := e.Data; len(data) > 0; {
		kind, key, value, rest, err := TakeEffect(data)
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
