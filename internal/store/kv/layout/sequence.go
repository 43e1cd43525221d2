package layout

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
)

// A shard has one record for each sequence of request ids (see package requestid), whatever slots its requests use. The
// record is stored like a remembered request of the shard's first slot, with an 'e' key, so it is counted, deleted and
// sent in snapshots like one. Its id is sequencePrefix and the name of the sequence, and its value is:
//
//	+---------+---------------+-------------+------------+
//	| version | until ms, u64 | number, u64 | replies    |
//	| 1 B, 3  | 8 B           | 8 B         | to the end |
//	+---------+---------------+-------------+------------+
//
//	reply:  database (1 B), slot (u16), fingerprint (u64), and the reply as in package command
//
// A request on several slots has a reply for each. Of several replies for the same slot, the last one counts.
const (
	sequenceVersion     = 3
	sequenceHeaderBytes = 17
	slotReplyHeadBytes  = 11
	sequencePrefix      = "\x00seq"
)

// Sequence is the decoded record of a sequence of request ids.
type Sequence struct {
	// Until is the value of the shard's clock at which the record may be deleted.
	Until int64
	// Number is the watermark: the latest request that the shard has executed.
	Number uint64
	// Replies are the encoded replies to that request.
	Replies []byte
}

// SlotReply is what one slot remembers of a request.
type SlotReply struct {
	Database    uint8
	Slot        katakv.Slot
	Fingerprint uint64
	Reply       command.Reply
}

// SequenceID returns the id under which the shard that begins at a slot stores the record of a sequence.
func SequenceID(first katakv.Slot, name []byte) RequestID {
	id := make([]byte, 0, len(sequencePrefix)+len(name))
	return RequestID{Slot: first, ID: append(append(id, sequencePrefix...), name...)}
}

// IsSequence reports whether the value of a 'd' key is the record of a sequence.
func IsSequence(data []byte) bool {
	return len(data) >= sequenceHeaderBytes && data[0] == sequenceVersion
}

// DecodeSequence decodes a value for which [IsSequence] is true. The result aliases data.
func DecodeSequence(data []byte) Sequence {
	return Sequence{
		Until:   int64(binary.BigEndian.Uint64(data[1:])),
		Number:  binary.BigEndian.Uint64(data[9:]),
		Replies: data[sequenceHeaderBytes:],
	}
}

// Bytes returns the size of the encoded record.
func (s *Sequence) Bytes() int { return sequenceHeaderBytes + len(s.Replies) }

// Encode returns the stored record of a sequence of request ids: its expiry time, the number of its latest request, and
// the replies to that request, which answer a retry. The replies in more are appended to those in s, since a request
// has one reply for each slot that it uses.
func (s *Sequence) Encode(more []SlotReply) []byte {
	const usualReplyBytes = 16
	data := make([]byte, 0, s.Bytes()+len(more)*(slotReplyHeadBytes+usualReplyBytes))
	data = binary.BigEndian.AppendUint64(append(data, sequenceVersion), uint64(s.Until))
	data = append(binary.BigEndian.AppendUint64(data, s.Number), s.Replies...)
	for i := range more {
		r := &more[i]
		data = binary.BigEndian.AppendUint16(append(data, r.Database), uint16(r.Slot))
		data = command.AppendReply(binary.BigEndian.AppendUint64(data, r.Fingerprint), &r.Reply)
	}
	return data
}

// EachReply decodes the stored replies to the sequence's latest request, which answer a retry of it. It visits them in
// the order in which they were added, so of several for the same slot the last one counts. They alias the record.
func (s *Sequence) EachReply(visit func(SlotReply)) error {
	for data := s.Replies; len(data) > 0; {
		if len(data) < slotReplyHeadBytes {
			return errors.New("truncated reply of a request sequence")
		}
		reply, rest, err := command.DecodeReply(data[slotReplyHeadBytes:])
		if err != nil {
			return fmt.Errorf("reply of a request sequence: %w", err)
		}
		visit(SlotReply{
			Database: data[0], Slot: katakv.Slot(binary.BigEndian.Uint16(data[1:])),
			Fingerprint: binary.BigEndian.Uint64(data[3:]), Reply: reply,
		})
		data = rest
	}
	return nil
}

// CopySequences adds to b a copy of a shard's request-id sequences, for a shard that takes over some of its slots, as
// in a split. A shard stores its sequences in its first slot: from for the old shard, and to for the new one. Without
// the copy, the new shard would execute retries again. The result is the bytes to add to its Meta.Remembered.
func CopySequences(r engine.Reader, b engine.Batch, from, to katakv.Slot) (int64, error) {
	start := SequenceID(from, nil).Key()
	end := SequenceID(from, nil).Key()
	end[len(end)-1]++
	total := int64(0)
	err := ScanAll(r, engine.Span{Start: start, End: end}, func(key, value []byte) error {
		if !IsSequence(value) { // a client has chosen an id with the same prefix
			return nil
		}
		id := SequenceID(to, key[len(start):])
		cost := id.Cost(len(value))
		b.Set(id.Key(), value)
		b.Set(id.ForgetKey(DecodeSequence(value).Until), EncodeCost(cost))
		total += cost
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("copy the request sequences from slot %d to slot %d: %w", from, to, err)
	}
	return total, nil
}
