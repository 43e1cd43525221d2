package command

import "github.com/katakv/katakv"

// Encoding is the form in which a client gets its replies. The numbers are sent between nodes.
type Encoding uint8

// The encodings.
const (
	// NoEncoding is for callers that examine the reply themselves.
	NoEncoding Encoding = iota
	RESP2
	RESP3
	// RESP3WithRESP2Modules gives the replies of JSON commands their RESP2 shape.
	RESP3WithRESP2Modules
)

// MaySpool reports whether the operation is a read whose reply reaches the client as one shard has made it, so that it
// may have an [Operation.Encoding].
func (op *Operation) MaySpool() bool {
	s := op.Spec
	return !op.Writes() && s.Group != "" && s.Group != GroupKata && s.Join == JoinNone && op.Wait == nil &&
		!op.MayHaveScripts() && op.NumKeys() > 0
}

// MaySpoolResult reports whether the operation is a script whose result reaches the client as it is, so that it may
// have an [Operation.Encoding].
func (op *Operation) MaySpoolResult() bool {
	return op.Spec.Flags.Has(SpecScript) && op.Idempotent == nil
}

// ResultWriter encodes the result of a script. Its methods do not block. They return false if the result is too large.
type ResultWriter interface {
	// Array begins an array, whose n elements follow.
	Array(n int) bool
	String(string) bool
	Value(Reply) bool
}

// SpoolID names a reply in the spool of a node.
type SpoolID uint64

// Spooled is an encoded reply. It consists of Head and of Bytes more, which wait in the spool of the node that has
// executed the read.
type Spooled struct {
	Head  []byte
	Bytes int
	ID    SpoolID // unused if Bytes is zero
}

// spooledFields is the number of elements of a [ReplySpooled].
const spooledFields = 3

// Reply returns s as a [ReplySpooled].
func (s Spooled) Reply() Reply {
	return Reply{Kind: ReplySpooled, Array: []Reply{BulkReply(s.Head), IntReply(int64(s.Bytes)), IntReply(int64(s.ID))}}
}

// Spooled decodes a [ReplySpooled]. It returns the zero value for any other reply.
func (r *Reply) Spooled() Spooled {
	if r = r.ForClient(); r.Kind != ReplySpooled {
		return Spooled{}
	}
	return Spooled{Head: r.Array[0].Bulk, Bytes: int(r.Array[1].Int), ID: SpoolID(r.Array[2].Int)}
}

var (
	// ErrLongRead is a leader's reply to a large read with an [Operation.Encoding] among writes. Neither the read nor
	// the operations after it were executed. The read must be sent again without writes.
	ErrLongRead = katakv.Errorf(katakv.CodeNoRoom, "the read is too large to run among writes: send it separately")
	// ErrSpoolFull refuses a read whose reply cannot be spooled.
	ErrSpoolFull = katakv.Errorf(katakv.CodeTooLarge,
		"the reply fits neither into memory nor on the disk: free disk space, or read fewer elements at a time")
)

// NeedsLongRead reports whether the reply is [ErrLongRead], also from another node.
func (r *Reply) NeedsLongRead() bool {
	return r.Kind == ReplyError && r.Err.Code == ErrLongRead.Code && r.Err.Message == ErrLongRead.Message
}
