package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/syntax"
)

// ReplyKind is the type of a reply.
type ReplyKind uint8

// The kinds of replies. Their numbers are stored with request ids and sent between nodes, so they must never change.
const (
	ReplyNil ReplyKind = iota
	ReplyOK
	ReplyInt
	ReplyBulk
	ReplyArray
	ReplyError
	ReplyRevision // Int holds a revision; zero means none
	ReplyStatus   // Bulk holds a simple string, such as "string" from TYPE
	ReplyMap      // Array holds keys and values in turn
	ReplySet      // Array holds elements in any order
	ReplyPairs    // Array holds the elements of pairs in turn; RESP3 gets an array for each pair
	ReplyNilArray // nil in place of an array; RESP2 encodes the two differently
	ReplyDouble   // Bulk holds a number as text
	ReplyBool     // Int is 1 or 0
	// ReplyPublishing is the reply of a script that publishes: Array holds the actual reply, then each channel and its
	// message. A shard channel is a ReplyStatus. An integer in place of a channel marks the script's reads instead; see
	// [scripting.Reads].
	ReplyPublishing
	ReplyPairMap // Array holds keys and values in turn; RESP2 gets an array of pairs, RESP3 a map
	// ReplyByProtocol holds the reply for RESP2 and that for RESP3 in Array.
	ReplyByProtocol
	// ReplySpooled is a [Spooled] reply. Only callers that have named an [Encoding] get one.
	ReplySpooled
)

// Reply is the result of one operation. Its slices belong to the receiver.
type Reply struct {
	Kind  ReplyKind
	Int   int64
	Bulk  []byte
	Array []Reply
	Err   *katakv.Error
}

// ErrorReply returns an error as a reply.
func ErrorReply(err *katakv.Error) Reply { return Reply{Kind: ReplyError, Err: err} }

// OKReply returns the simple string OK.
func OKReply() Reply { return Reply{Kind: ReplyOK} }

// IntReply returns an integer.
func IntReply(n int64) Reply { return Reply{Kind: ReplyInt, Int: n} }

// BulkReply returns a value. The reply keeps b.
func BulkReply(b []byte) Reply { return Reply{Kind: ReplyBulk, Bulk: b} }

// StatusReply returns a simple string other than OK.
func StatusReply(word string) Reply { return Reply{Kind: ReplyStatus, Bulk: []byte(word)} }

// TextsReply returns an array of values. The reply keeps them.
func TextsReply(texts [][]byte) Reply {
	array := make([]Reply, len(texts))
	for i, text := range texts {
		array[i] = BulkReply(text)
	}
	return Reply{Kind: ReplyArray, Array: array}
}

// ProtocolReply returns the reply of a command that answers differently in RESP2 and RESP3. Shards do not know the
// client's protocol.
func ProtocolReply(resp2, resp3 Reply) Reply {
	return Reply{Kind: ReplyByProtocol, Array: []Reply{resp2, resp3}}
}

// In returns the reply for version 2 or 3 of RESP: r itself, unless it is a [ProtocolReply].
func (r *Reply) In(protocol int) *Reply {
	switch {
	case r.Kind != ReplyByProtocol:
		return r
	case protocol > 2:
		return &r.Array[1]
	}
	return &r.Array[0]
}

// RevisionReply returns a revision. Clients get it as text, or nil if it is zero.
func RevisionReply(r katakv.Revision) Reply { return Reply{Kind: ReplyRevision, Int: int64(r)} }

// Bytes returns roughly how much memory the reply takes.
func (r *Reply) Bytes() int {
	n := 64 + len(r.Bulk)
	if r.Err != nil {
		n += min(len(r.Err.Message), maxMessageBytes)
	}
	for i := range r.Array {
		n += r.Array[i].Bytes()
	}
	return n
}

// TakePublished calls publish for each pub/sub message in the reply to a script or transaction, and leaves only the
// reply for the client. A script's PUBLISH is deferred in this way, so that the client's node sends the messages only
// after the script has taken effect.
func (r *Reply) TakePublished(publish func(channel, data []byte, sharded bool)) {
	switch r.Kind {
	case ReplyPublishing:
		for i := 1; i+1 < len(r.Array); i += 2 {
			// The kind of the channel is a tag: a status is a shard channel, and an integer marks the list of keys that
			// the script has read, which is dropped.
			if kind := r.Array[i].Kind; kind != ReplyInt {
				publish(r.Array[i].Bulk, r.Array[i+1].Bulk, kind == ReplyStatus)
			}
		}
		*r = r.Array[0]
	case ReplyArray: // of a transaction
		for i := range r.Array {
			if r.Array[i].Kind == ReplyPublishing {
				r.Array[i].TakePublished(publish)
			}
		}
	}
}

// ForClient returns the reply itself, without the messages of a [ReplyPublishing].
func (r *Reply) ForClient() *Reply {
	if r.Kind == ReplyPublishing && len(r.Array) > 0 {
		return &r.Array[0]
	}
	return r
}

// FlagReply returns 1 or 0, with which commands say whether they did something.
func FlagReply(yes bool) Reply {
	if yes {
		return IntReply(1)
	}
	return IntReply(0)
}

// DoubleReply returns a floating-point number.
func DoubleReply(score float64) Reply {
	return Reply{Kind: ReplyDouble, Bulk: syntax.FormatScore(score)}
}

// ReplyUnless returns the error if there is one, and otherwise the reply.
func ReplyUnless(err *katakv.Error, reply Reply) Reply {
	if err != nil {
		return ErrorReply(err)
	}
	return reply
}

// Revision decodes a [RevisionReply]. Errors wrap [ErrMalformed].
func (r *Reply) Revision() (katakv.Revision, error) {
	if r.Kind != ReplyRevision || r.Int < 0 || r.Int > int64(katakv.MaxRevision) {
		return 0, Malformed("reply of kind %d is no revision", r.Kind)
	}
	return katakv.Revision(r.Int), nil
}

// SlotRangeReply returns a reply with the slots of a shard; nil, those of the meta shard, gives an empty array.
func SlotRangeReply(slots *slot.Range) Reply {
	r := Reply{Kind: ReplyArray}
	if slots != nil {
		r.Array = []Reply{IntReply(int64(slots.First)), IntReply(int64(slots.Last))}
	}
	return r
}

// SlotRange decodes a shard's first and last slot from a reply, such as that to [internode.ResumeWrites] of a shard
// with data. Callers compare them with the slots that they expect, to detect a split. Any other reply is an error that
// wraps [ErrMalformed].
func (r *Reply) SlotRange() (slot.Range, error) {
	a := r.Array
	if r.Kind != ReplyArray || len(a) != 2 || a[0].Kind != ReplyInt || a[1].Kind != ReplyInt ||
		a[0].Int < 0 || a[0].Int > a[1].Int || a[1].Int >= katakv.SlotCount {
		return slot.Range{}, Malformed("reply of kind %d is no range of slots", r.Kind)
	}
	return slot.Range{First: katakv.Slot(a[0].Int), Last: katakv.Slot(a[1].Int)}, nil
}
