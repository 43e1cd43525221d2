package layout

import (
	"encoding/binary"
	"errors"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/commandlog"
)

// Split divides a shard: its slots from At on go to a new shard, the child. It has a log entry of its own, with this
// payload after the head:
//
//	+----------+---------+------------------+-----------------+--------------------------------+
//	| child    | at      | configured       | count           | count times: parent's replica, |
//	| uvarint  | uvarint | epoch (uvarint)  | uvarint         | child's replica (uvarints)     |
//	+----------+---------+------------------+-----------------+--------------------------------+
//
// When a replica of the parent applies the entry, one batch reduces its slots and creates the child's replica on the
// same node. No record moves.
type Split struct {
	Child katakv.ShardID
	// At is the child's first slot. The child gets all slots of the parent from there on.
	At katakv.Slot
	// Configured is the epoch of the map that added the child.
	Configured katakv.Epoch
	Replicas   []SplitReplica
}

// SplitReplica pairs a replica of the parent with the child's replica on the same node.
type SplitReplica struct{ Parent, Child katakv.ReplicaID }

// Entry returns the payload of the Raft entry that splits a shard with these slots. It holds the new shard's id and
// first slot, the epoch of the cluster map that added it, and the pairs of old and new replicas that share a node.
func (s *Split) Entry(slots *slot.Range) []byte {
	b := AppendEntryHead(nil, &Entry{Flags: EntrySlots | EntrySplit, Slots: slots})
	b = AppendUvarints(b, uint64(s.Child), uint64(s.At), uint64(s.Configured), uint64(len(s.Replicas)))
	for _, h := range s.Replicas {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(h.Parent)), uint64(h.Child))
	}
	return b
}

var errSplit = errors.New("malformed split entry")

// DecodeSplit decodes the Data of an entry with [EntrySplit].
func DecodeSplit(data []byte) (*Split, error) {
	r := codec.Decoder{Data: data}
	next := r.Uvarint
	const anyID = 1<<64 - 1
	s := &Split{
		Child: katakv.ShardID(next(anyID)), At: katakv.Slot(next(katakv.SlotCount - 1)),
		Configured: katakv.Epoch(next(anyID)),
	}
	for range next(katakv.MaxReplicas) {
		s.Replicas = append(s.Replicas, SplitReplica{katakv.ReplicaID(next(anyID)), katakv.ReplicaID(next(anyID))})
	}
	if r.Failed || len(r.Data) > 0 || len(s.Replicas) > katakv.MaxReplicas || len(s.Replicas) == 0 {
		return nil, errSplit
	}
	return s, nil
}

// Divides reports whether a shard with these slots is still to be split: false once it has applied the split.
func (s *Split) Divides(slots *slot.Range) bool {
	return slots != nil && s.At > slots.First && s.At <= slots.Last
}

// ChildMeta returns the initial Meta of the new shard's replica that a split creates on the same node as the given
// replica of the parent. It returns nil if the split gives that node no replica. All replicas that the split lists
// start as voters, since each already has the data.
func (s *Split) ChildMeta(parent katakv.ReplicaID) *Meta {
	i := slices.IndexFunc(s.Replicas, func(h SplitReplica) bool { return h.Parent == parent })
	if i < 0 {
		return nil
	}
	m := &Meta{Replica: s.Replicas[i].Child, Configured: s.Configured, ConfState: &raftpb.ConfState{}}
	for _, h := range s.Replicas {
		m.ConfState.Voters = append(m.ConfState.Voters, uint64(h.Child))
	}
	return m
}

// IsSplit reports whether an entry's payload is a split.
func IsSplit(data []byte) bool {
	return len(data) > 2 && data[0] == EntryVersion && data[2]&EntrySplit != 0 || commandlog.IsSplit(data)
}

// SplitOf decodes an entry for which [IsSplit] is true.
func SplitOf(payload []byte) (*Split, error) {
	e, err := DecodeEntry(payload)
	if err != nil {
		return nil, err
	}
	return DecodeSplit(e.Data)
}
