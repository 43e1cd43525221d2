package layout

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/engine"
)

// Meta is what a replica stores about itself besides its keys. Every batch of applied entries writes it. The encoded
// form has these fields in a row, with big endian numbers:
//
//	+---------+---------+---------+------+-------+-------+-------+------+
//	| version | replica | applied | term | clock | flags | first | last |
//	| 1 B, 5  | u64     | u64     | u64  | u64   | 1 B   | u16   | u16  |
//	+---------+---------+---------+------+-------+-------+-------+------+
//	+------------+----------+------------+------------+-------+------+
//	| remembered | sweep at | sweep slot | configured | level | time |
//	| u64        | u64      | u16        | u64        | 1 B   | u64  |
//	+------------+----------+------------+------------+-------+------+
//	+--------------+---------------+---------------+---------------+
//	| history from | history total | history since | configuration |
//	| u64          | u64           | u64           | see below     |
//	+--------------+---------------+---------------+---------------+
//
// Version 6 also has the number of records of transactions (u64) before the configuration, and is only written while
// there are any. Version 7 has that number and then the latest [ClockStep], and is written once there was one.
//
// Flag 1 is set if the shard has slots, which are first to last. Flag 2 is set if there is a configuration. This
// consists of four lists of replica ids (voters, learners, outgoing voters, next learners), each a uvarint count and
// then uvarints, ascending, and of a byte that is 1 if Raft leaves the joint configuration automatically.
//
// Version 4 lacks the fields of the history, and is still written while the shard has none. Version 3 also has neither
// level nor time, version 2 also lacks configured, and version 1 also lacks remembered, sweep at and sweep slot.
type Meta struct {
	Replica     katakv.ReplicaID
	Applied     katakv.Index
	AppliedTerm katakv.Term
	// ConfState is the Raft configuration. A change replaces the pointer and leaves the old value as it is.
	ConfState *raftpb.ConfState
	// Slots is nil for the meta shard.
	Slots *slot.Range
	// Clock and Time are the shard's clocks, see [Stamp]; zero until they are first set. Only the stamps of entries
	// move them.
	Clock, Time int64
	// Remembered is how many bytes the remembered requests take; zero if there are none.
	Remembered int64
	// SweepAt is the value of Clock from which on entries look for requests to forget, and SweepSlot is the slot where
	// the next of them continues. From SlotCount on, SweepSlot stands for the slots of databases other than 0,
	// SlotCount for slot 0. If the slot is below the shard's first one, the search begins at that one.
	SweepAt   int64
	SweepSlot katakv.Slot
	// Configured is the epoch of the newest change of members that the Raft configuration includes.
	Configured katakv.Epoch
	// Level is the highest feature level of all applied entries. A program that does not support it refuses to open the
	// replica.
	Level uint8
	// History describes the shard's history of changes.
	History History
	// Transactions is how many prepared participants and decisions of cross-shard transactions the shard stores. While
	// it is zero, commands skip the check for locked keys.
	Transactions int64
	// Step is the latest step of Time.
	Step ClockStep
}

// Empty reports whether the replica has no state yet and waits for its first snapshot. It has applied nothing then; all
// other replicas have, since the log of a new shard begins at an index above zero.
func (m *Meta) Empty() bool { return m.Applied == 0 }

const (
	metaStepVersion    = 7 // with a clock step
	metaVersion        = 6 // without one, with transactions
	metaHistoryVersion = 5 // without them, with a history
	metaPlainVersion   = 4 // without both
	metaHasSlots       = 1
	metaHasConf        = 2

	// The lengths of the fixed part, which precedes the configuration.
	metaPlainBytes   = 73
	metaHistoryBytes = 97
	metaBytes        = 105
	metaStepBytes    = metaBytes + clockStepBytes

	// maxConfMembers limits each list of replica ids that is decoded. It is far above the size of any real
	// configuration.
	maxConfMembers = 1024
)

// metaHeaders maps each version to the length of the fixed part, which precedes the configuration.
var metaHeaders = map[byte]int{
	1: 38, 2: 56, 3: 64, metaPlainVersion: metaPlainBytes, metaHistoryVersion: metaHistoryBytes, metaVersion: metaBytes,
	metaStepVersion: metaStepBytes,
}

// HeaderBytes returns the length of the encoded Meta without its Raft configuration. It chooses the oldest format
// version that can hold the fields in use, so that older releases can read the record until a newer feature is used.
func (m *Meta) HeaderBytes() int {
	switch {
	case m.Step.Index != 0:
		return metaStepBytes
	case m.Transactions > 0:
		return metaBytes
	case m.History.On():
		return metaHistoryBytes
	}
	return metaPlainBytes
}

// PutMetaHeader encodes the fixed-size part of a replica's Meta into dst, which must have the length
// [Meta.HeaderBytes]. That length selects the format version: each version only appends fields to the previous one. The
// Raft configuration is encoded separately, by [AppendConf].
func PutMetaHeader(dst []byte, m *Meta) {
	dst[0] = metaPlainVersion
	if len(dst) >= metaHistoryBytes {
		dst[0] = metaHistoryVersion
		binary.BigEndian.PutUint64(dst[73:], uint64(m.History.From))
		binary.BigEndian.PutUint64(dst[81:], m.History.Total)
		binary.BigEndian.PutUint64(dst[89:], uint64(m.History.Since))
	}
	if len(dst) >= metaBytes {
		dst[0] = metaVersion
		binary.BigEndian.PutUint64(dst[97:], uint64(m.Transactions))
	}
	if len(dst) >= metaStepBytes {
		dst[0] = metaStepVersion
		m.Step.appendTo(dst[:metaBytes])
	}
	binary.BigEndian.PutUint64(dst[1:], uint64(m.Replica))
	binary.BigEndian.PutUint64(dst[9:], uint64(m.Applied))
	binary.BigEndian.PutUint64(dst[17:], uint64(m.AppliedTerm))
	binary.BigEndian.PutUint64(dst[25:], uint64(m.Clock))
	// These are the flags and the slot range. dst may be a reused buffer.
	clear(dst[33:38])
	if m.Slots != nil {
		dst[33] |= metaHasSlots
		AppendSlots(dst[:34], m.Slots)
	}
	binary.BigEndian.PutUint64(dst[38:], uint64(m.Remembered))
	binary.BigEndian.PutUint64(dst[46:], uint64(m.SweepAt))
	binary.BigEndian.PutUint16(dst[54:], uint16(m.SweepSlot))
	binary.BigEndian.PutUint64(dst[56:], uint64(m.Configured))
	dst[64] = m.Level
	binary.BigEndian.PutUint64(dst[65:], uint64(m.Time))
	if m.ConfState != nil {
		dst[33] |= metaHasConf
	}
}

// AppendConf appends the Raft configuration that follows the header of a [Meta]. The ids are sorted, so that equal
// configurations have equal bytes on all replicas, whose checksums are compared.
func AppendConf(dst []byte, cs *raftpb.ConfState) []byte {
	if cs == nil {
		return dst
	}
	for _, ids := range [][]uint64{cs.GetVoters(), cs.GetLearners(), cs.GetVotersOutgoing(), cs.GetLearnersNext()} {
		dst = binary.AppendUvarint(dst, uint64(len(ids)))
		dst = AppendUvarints(dst, slices.Sorted(slices.Values(ids))...)
	}
	return AppendFlag(dst, cs.GetAutoLeave())
}

// EncodeMeta encodes m in the oldest version that can hold it.
func EncodeMeta(m *Meta) []byte {
	data := make([]byte, m.HeaderBytes(), metaStepBytes+32)
	PutMetaHeader(data, m)
	return AppendConf(data, m.ConfState)
}

// DecodeMeta decodes a replica's stored Meta, in any format version up to the current one. It rejects a replica that
// has applied entries of a feature level that this program does not support, since it could misread the data.
func DecodeMeta(data []byte) (_ Meta, err error) {
	if len(data) == 0 {
		return Meta{}, errors.New("corrupt meta record: empty")
	}
	header, known := metaHeaders[data[0]]
	if !known {
		return Meta{}, fmt.Errorf("meta record has version %d, want at most %d: upgrade KataKV",
			data[0], metaStepVersion)
	}
	if len(data) < header {
		return Meta{}, fmt.Errorf("corrupt meta record: truncated header in %d bytes", len(data))
	}
	// Each version only appends fields, so those that an older one lacks read as zero.
	rest := data[header:]
	var padded [metaStepBytes]byte
	copy(padded[:], data[:header])
	data = padded[:]
	m := Meta{
		Replica:     katakv.ReplicaID(binary.BigEndian.Uint64(data[1:])),
		Applied:     katakv.Index(binary.BigEndian.Uint64(data[9:])),
		AppliedTerm: katakv.Term(binary.BigEndian.Uint64(data[17:])),
		Clock:       int64(binary.BigEndian.Uint64(data[25:])),
	}
	flags := data[33]
	if flags&^(metaHasSlots|metaHasConf) != 0 {
		return Meta{}, fmt.Errorf("corrupt meta record: unknown flags %#x", flags)
	}
	if flags&metaHasSlots != 0 {
		if m.Slots, err = DecodeSlots(data[34:38]); err != nil {
			return Meta{}, fmt.Errorf("meta record: %w", err)
		}
	}
	m.Remembered = int64(binary.BigEndian.Uint64(data[38:]))
	m.SweepAt = int64(binary.BigEndian.Uint64(data[46:]))
	m.SweepSlot = katakv.Slot(binary.BigEndian.Uint16(data[54:]))
	m.Configured = katakv.Epoch(binary.BigEndian.Uint64(data[56:]))
	m.Level, m.Time = data[64], int64(binary.BigEndian.Uint64(data[65:]))
	m.History.From = katakv.Index(binary.BigEndian.Uint64(data[73:]))
	m.History.Total = binary.BigEndian.Uint64(data[81:])
	m.History.Since = katakv.Epoch(binary.BigEndian.Uint64(data[89:]))
	if data[0] == metaHistoryVersion && !m.History.On() {
		return Meta{}, errors.New("corrupt meta record: change history without a start index")
	}
	m.Transactions = int64(binary.BigEndian.Uint64(data[97:]))
	if err := placement.CheckLevel(0, katakv.FeatureLevel(m.Level)); err != nil {
		return Meta{}, err
	}
	if header == metaStepBytes {
		if m.Step, err = DecodeClockStep(data[metaBytes:]); err != nil {
			return Meta{}, fmt.Errorf("meta record: %w", err)
		}
	}
	if flags&metaHasConf != 0 {
		if m.ConfState, rest, err = decodeConf(rest); err != nil {
			return Meta{}, err
		}
	}
	if len(rest) != 0 {
		return Meta{}, fmt.Errorf("corrupt meta record: %d trailing bytes", len(rest))
	}
	return m, nil
}

// decodeConf decodes the Raft configuration that [AppendConf] has written, and returns the bytes after it. The byte
// after the four lists of replica ids is the AutoLeave flag of a joint configuration.
func decodeConf(data []byte) (*raftpb.ConfState, []byte, error) {
	cs, r := &raftpb.ConfState{}, codec.Decoder{Data: data}
	for _, ids := range []*[]uint64{&cs.Voters, &cs.Learners, &cs.VotersOutgoing, &cs.LearnersNext} {
		for range r.Uvarint(maxConfMembers) {
			*ids = append(*ids, r.Uvarint(math.MaxUint64))
		}
	}
	if data = r.Data; len(data) == 0 || data[0] > 1 { // a failed decoder has no data left
		return nil, nil, errors.New("meta record has a malformed Raft configuration")
	}
	if data[0] == 1 {
		cs.AutoLeave = new(true)
	}
	return cs, data[1:], nil
}

// ReadMeta returns the Meta of shard's replica. The error wraps engine.ErrNotFound if there is no replica.
func ReadMeta(r engine.Reader, shard katakv.ShardID) (Meta, error) {
	data, err := r.Get(MetaKey(shard, SubMeta))
	if err != nil {
		return Meta{}, fmt.Errorf("read meta record of %v: %w", shard, err)
	}
	m, err := DecodeMeta(data)
	if err != nil {
		return Meta{}, fmt.Errorf("%v: %w", shard, err)
	}
	return m, nil
}

// WriteMeta adds shard's Meta to b, to create a replica. Afterwards the kv.Writer updates the Meta.
func WriteMeta(b engine.Batch, shard katakv.ShardID, m *Meta) {
	b.Set(MetaKey(shard, SubMeta), EncodeMeta(m))
}

// ReadMap returns the encoded cluster map from the meta shard's replica. The error wraps engine.ErrNotFound if this
// node has none.
func ReadMap(r engine.Reader) ([]byte, error) {
	data, err := r.Get(MetaKey(katakv.MetaShard, SubMap))
	if err != nil {
		return nil, fmt.Errorf("read cluster map: %w", err)
	}
	return data, nil
}

// WriteMap adds an encoded cluster map to b. It is stored with the meta shard's replica.
func WriteMap(b engine.Batch, encoded []byte) {
	b.Set(MetaKey(katakv.MetaShard, SubMap), encoded)
}

// History is the part of a shard's Meta about its history of changes.
type History struct {
	// From is the first index of the history: it holds all changes from there on. Zero means that there is no history.
	From katakv.Index
	// Total is the size of all payloads since the history was switched on, including those that were deleted since.
	Total uint64
	// Since is the epoch of the cluster map for which the history was switched on. A leader with an older map cannot
	// end it.
	Since katakv.Epoch
}

// On reports whether the shard has a history.
func (h History) On() bool { return h.From != 0 }
