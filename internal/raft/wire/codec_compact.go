package wire

import (
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// Appends, heartbeats and their answers, which every write causes, have a compact form besides protobuf's. Decoding it
// takes four allocations instead of some fifteen. A message that it cannot represent exactly is sent as protobuf.
//
//	compact: type(1 B) present(u16 LE) scalar(uvarint)* [context] [count entry*]
//	entry:   type(1 B, 0: none, else 1 + value) term index (uvarints) data(bytes)
//
// present has a bit for each scalar, in the order of compactScalars, then one each for reject, its value, context
// and entries.
const (
	bitReject = 1 << (7 + iota)
	bitRejectValue
	bitContext
	bitEntries
	compactBits = 1<<(7+iota) - 1
)

// isCompactType reports whether messages of a type may be compact.
func isCompactType(t raftpb.MessageType) bool {
	switch t {
	case raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp:
		return true
	default:
		return false
	}
}

// compactScalars returns the scalar fields of m in the order in which they are encoded.
func compactScalars(m *raftpb.Message) [7]*uint64 {
	return [7]*uint64{m.To, m.From, m.Term, m.LogTerm, m.Index, m.Commit, m.RejectHint}
}

// fitsCompact reports whether a Raft message can be sent in the compact form, which is cheaper to decode than protobuf.
// The form covers only appends, heartbeats and their responses, and must reproduce m exactly. It has no place for some
// fields, and decodes an empty byte slice as nil.
func fitsCompact(m *raftpb.Message) bool {
	if m.Type == nil || !isCompactType(*m.Type) || m.Vote != nil || m.Snapshot != nil || len(m.Responses) > 0 ||
		len(m.ProtoReflect().GetUnknown()) > 0 {
		return false
	}
	for _, e := range m.Entries {
		if e.Term == nil || e.Index == nil || (e.Type != nil && (*e.Type < 0 || *e.Type > 100)) ||
			(e.Data != nil && len(e.Data) == 0) {
			return false
		}
	}
	return m.Context == nil || len(m.Context) > 0
}

// appendCompact encodes a Raft message for which fitsCompact is true: its type, a bitmap of the fields that are set,
// and those fields. It leaves the data of the last entry to its caller, who must append that tail.
func appendCompact(dst []byte, m *raftpb.Message) (head, tail []byte) {
	// The two zeros are a placeholder for the bitmap, which is known only at the end.
	dst = append(dst, byte(*m.Type), 0, 0)
	at := len(dst) - 2
	present := uint16(0)
	for i, v := range compactScalars(m) {
		if v != nil {
			present |= 1 << i
			dst = binary.AppendUvarint(dst, *v)
		}
	}
	if m.Reject != nil {
		present |= bitReject
		if *m.Reject {
			present |= bitRejectValue
		}
	}
	if m.Context != nil {
		present |= bitContext
		dst = appendBytes(dst, m.Context)
	}
	if len(m.Entries) > 0 {
		present |= bitEntries
		dst = binary.AppendUvarint(dst, uint64(len(m.Entries)))
		for _, e := range m.Entries {
			dst, tail = appendCompactEntry(append(dst, tail...), e), e.Data
		}
	}
	binary.LittleEndian.PutUint16(dst[at:], present)
	return dst, tail
}

// appendCompactEntry encodes one log entry of a compact Raft message, up to its data. The entry's type is stored plus
// one, so that zero can mean that it is not set.
func appendCompactEntry(dst []byte, e *raftpb.Entry) []byte {
	kind := byte(0)
	if e.Type != nil {
		kind = 1 + byte(*e.Type)
	}
	dst = append(dst, kind)
	dst = binary.AppendUvarint(dst, *e.Term)
	dst = binary.AppendUvarint(dst, *e.Index)
	return binary.AppendUvarint(dst, uint64(len(e.Data)))
}

// compactMessage is a decoded message with the values that its pointers point to, in one allocation.
type compactMessage struct {
	message raftpb.Message
	scalars [7]uint64
	kind    raftpb.MessageType
	reject  bool
}

// compactEntry is an entry with the values that its pointers point to.
type compactEntry struct {
	entry       raftpb.Entry
	term, index uint64
	kind        raftpb.EntryType
}

// compact decodes a Raft message in the form that appendCompact writes. Protobuf's optional fields are pointers; here
// they all point into one compactMessage, which saves an allocation for each.
func (d *decoder) compact() *raftpb.Message {
	c := &compactMessage{kind: raftpb.MessageType(d.byte())}
	if !isCompactType(c.kind) {
		d.fail("raft message of type %v in compact form", c.kind)
		return nil
	}
	m := &c.message
	m.Type = &c.kind
	present := uint16(d.byte())
	present |= uint16(d.byte()) << 8
	if present&^compactBits != 0 {
		d.fail("raft message with unknown fields %b", present)
		return nil
	}
	fields := [7]**uint64{&m.To, &m.From, &m.Term, &m.LogTerm, &m.Index, &m.Commit, &m.RejectHint}
	for i, field := range fields {
		if present&(1<<i) != 0 {
			c.scalars[i] = d.uvarint()
			*field = &c.scalars[i]
		}
	}
	if present&bitReject != 0 {
		c.reject = present&bitRejectValue != 0
		m.Reject = &c.reject
	}
	if present&bitContext != 0 {
		m.Context = append([]byte(nil), d.bytes(MaxPayloadBytes)...)
	}
	if present&bitEntries != 0 {
		m.Entries = d.compactEntries()
	}
	if d.Failed {
		return nil
	}
	return m
}

// smallestEntry is the size of an encoded entry without data.
const smallestEntry = 4

// compactEntries decodes the log entries of a compact Raft message. All entry structs share one allocation. Their data
// is copied unless it is large, because the transport reuses the buffers of other frames: see [Aliases].
func (d *decoder) compactEntries() []*raftpb.Entry {
	// The remaining bytes bound the count, so that a corrupt one cannot cause a large allocation.
	count := d.count(min(maxRaftElements, len(d.Data)/smallestEntry))
	if d.Failed {
		return nil
	}
	entries := make([]compactEntry, count)
	out := make([]*raftpb.Entry, count)
	for i := range entries {
		c := &entries[i]
		if kind := d.byte(); kind > 0 {
			c.kind = raftpb.EntryType(kind - 1)
			c.entry.Type = &c.kind
		}
		c.term, c.index = d.uvarint(), d.uvarint()
		c.entry.Term, c.entry.Index = &c.term, &c.index
		switch data := d.bytes(MaxPayloadBytes); {
		case len(data) >= sharedEntryBytes:
			c.entry.Data = slices.Clip(data)
		case len(data) > 0:
			c.entry.Data = append(make([]byte, 0, len(data)), data...)
		}
		out[i] = &c.entry
	}
	return out
}
