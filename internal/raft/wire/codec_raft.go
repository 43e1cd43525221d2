package wire

import (
	"encoding/binary"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
)

// appendBatchHeader encodes the start of a RaftBatch, which is
//
//	kind control(1 B) item*      item: shard(uvarint) form(1 B) [series] message
//	form 0: length(u32 LE) protobuf raftpb.Message       form 1: see codec_compact.go
//	2 is added to the form when a grant series (boot and count, uvarints) precedes the message
//
// It has no count, so that it can be divided between any two items. The length has a fixed width because it is known
// only when the message after it is written.
func appendBatchHeader(dst []byte, b *RaftBatch) []byte {
	return appendBool(append(dst, byte(kindRaftBatch)), b.Control)
}

func (b *RaftBatch) appendTo(dst []byte) []byte {
	dst = appendBatchHeader(dst, b)
	for i := range b.Items {
		head, tail := appendItem(dst, &b.Items[i])
		dst = append(head, tail...)
	}
	return dst
}

// appendItem encodes one Raft message of a RaftBatch: its shard, a form byte, and the message, in the compact form if
// possible and otherwise as protobuf. If the message acknowledges an append under a lease grant, the grant's series
// precedes it, and a bit in the form byte says so. The caller must append tail to head.
func appendItem(dst []byte, item *RaftItem) (head, tail []byte) {
	dst = binary.AppendUvarint(dst, uint64(item.Shard))
	invariant.Check(item.Message != nil, "encode a missing raft message")
	form := byte(formProtobuf)
	if fitsCompact(item.Message) {
		form = formCompact
	}
	if item.Series == (GrantSeries{}) {
		dst = append(dst, form)
	} else {
		dst = appendSeries(append(dst, form|formStamped), item.Series)
	}
	if form == formCompact {
		return appendCompact(dst, item.Message)
	}
	return appendRaft(dst, item.Message), nil
}

// The forms of a message in a RaftBatch.
const (
	formProtobuf = 0
	formCompact  = 1
	formStamped  = 2 // added: a grant series precedes the message
)

// appendRaft encodes a Raft message as protobuf after a four-byte length. The length is filled in afterwards, so that
// the message is marshalled directly into dst.
func appendRaft(dst []byte, m *raftpb.Message) []byte {
	invariant.Check(m != nil, "encode a missing raft message")
	at := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	dst, err := proto.MarshalOptions{}.MarshalAppend(dst, m)
	invariant.NoError(err, "encode raft message")
	binary.LittleEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	return dst
}

// decodeBatch decodes the Raft messages of one frame. There is no count: they continue to the end of the payload, so
// that the sender can divide a batch between any two of them.
func decodeBatch(d *decoder) Message {
	b := &RaftBatch{Control: d.bool()}
	for len(d.Data) > 0 {
		if len(b.Items) == maxBatchItems {
			d.fail("more than %d raft messages", maxBatchItems)
			break
		}
		b.Items = append(b.Items, d.item())
	}
	return b
}

// item decodes one Raft message of a RaftBatch. Its form byte says whether the message is protobuf or compact, and
// whether the series of a lease grant precedes it.
func (d *decoder) item() RaftItem {
	item := RaftItem{Shard: katakv.ShardID(d.uvarint())}
	form := d.byte()
	if form&formStamped != 0 {
		item.Series = d.series()
		if item.Series == (GrantSeries{}) {
			d.fail("an empty grant series before a raft message")
		}
	}
	switch form &^ formStamped {
	case formProtobuf:
		item.Message = d.raft()
	case formCompact:
		item.Message = d.compact()
	default:
		d.fail("raft message of form %d", form)
	}
	return item
}

// raft decodes a length-prefixed Raft message in protobuf form. It rejects the types that Raft only sends to itself,
// and a missing type, which would be read as MsgHup and start an election.
func (d *decoder) raft() *raftpb.Message {
	if len(d.Data) < 4 {
		d.fail("truncated")
		return nil
	}
	n := int(binary.LittleEndian.Uint32(d.Data))
	if n > len(d.Data)-4 {
		d.fail("raft message of %d bytes with %d bytes left", n, len(d.Data)-4)
		return nil
	}
	data := d.Data[4 : 4+n]
	d.Data = d.Data[4+n:]
	// A decoded entry takes far more memory than its smallest encoding, so entries are counted before they are
	// allocated.
	if count := countRaftElements(data, 0, 0); count > maxRaftElements {
		d.fail("raft message with more than %d parts", maxRaftElements)
		return nil
	}
	m := &raftpb.Message{}
	if err := (proto.UnmarshalOptions{
		DiscardUnknown: true, RecursionLimit: maxRaftDepth,
	}).Unmarshal(data, m); err != nil {
		d.fail("raft message: %v", err)
		return nil
	}
	if m.Type == nil || isLocal[m.GetType()] {
		d.fail("raft message of type %v from another node", m.GetType())
		return nil
	}
	return m
}

// isLocal has the message types that Raft sends to itself. Another node must not send them: a missing type would be
// read as MsgHup, which starts an election.
var isLocal = map[raftpb.MessageType]bool{
	raftpb.MsgHup:               true,
	raftpb.MsgBeat:              true,
	raftpb.MsgUnreachable:       true,
	raftpb.MsgSnapStatus:        true,
	raftpb.MsgCheckQuorum:       true,
	raftpb.MsgStorageAppend:     true,
	raftpb.MsgStorageAppendResp: true,
	raftpb.MsgStorageApply:      true,
	raftpb.MsgStorageApplyResp:  true,
}

// Protobuf fields of raftpb.Message that repeat.
const (
	fieldEntries   = 7
	fieldResponses = 14
)

// countRaftElements adds the number of entries and nested messages of an encoded Raft message to count, before memory
// is allocated for them. It stops once count exceeds maxRaftElements, and the caller must then reject the message. It
// does not count past invalid data or deeper than maxRaftDepth, since Unmarshal refuses both.
func countRaftElements(data []byte, count, depth int) int {
	for len(data) > 0 && count <= maxRaftElements {
		field, wireType, n := protowire.ConsumeTag(data)
		if n < 0 {
			break
		}
		data = data[n:]
		if n = protowire.ConsumeFieldValue(field, wireType, data); n < 0 {
			break
		}
		if field == fieldEntries || field == fieldResponses {
			count++
		}
		if field == fieldResponses && depth < maxRaftDepth {
			if nested, size := protowire.ConsumeBytes(data); size >= 0 {
				count = countRaftElements(nested, count, depth+1)
			}
		}
		data = data[n:]
	}
	return count
}
