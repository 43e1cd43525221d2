package command

import (
	"encoding/binary"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Idempotent is the request id of a write, which makes a retry safe: the shard stores the id and the reply for some
// time, and answers a repeated request with the stored reply instead of executing it again. All keys of such a write
// must be in one slot, because request ids are stored by slot: the router divides an operation by slot instead of by
// shard.
type Idempotent struct {
	// ID is chosen by the client: 1 to katakv.MaxRequestIDBytes arbitrary bytes.
	ID []byte
	// Retention is how long the shard stores the request, in whole milliseconds of its clock. The router sets it. It is
	// part of the log entry, so that all replicas delete the request at the same time.
	Retention time.Duration
}

// The binary form of a request id, before the arguments of its operation, is
//
//	+----------------------------+---------------+
//	| retention in ms (uvarint)  | id            |
//	| 1..4 B                     | uvarint+bytes |
//	+----------------------------+---------------+
func appendRequestID(dst []byte, o *Idempotent) []byte {
	return AppendBytes(binary.AppendUvarint(dst, uint64(o.Retention.Milliseconds())), o.ID)
}

// takeRequestID decodes a request id, which aliases data.
func takeRequestID(data []byte) (o *Idempotent, rest []byte, err error) {
	ms, data, ok := TakeUvarint(data)
	if !ok || ms > uint64(katakv.MaxRequestRetention.Milliseconds()) {
		return nil, nil, Malformed("retention of a request")
	}
	id, data, ok := TakeBytes(data, katakv.MaxRequestIDBytes)
	if !ok {
		return nil, nil, Malformed("request id with %d bytes left", len(data))
	}
	return &Idempotent{ID: id, Retention: time.Duration(ms) * time.Millisecond}, data, nil
}

// TakesRequestID reports whether the operation may change keys. Others may be repeated freely: reads, and writes whose
// arguments are so wrong that they name no key.
func (op *Operation) TakesRequestID() bool {
	return op.Writes() && (op.NumKeys() > 0 || op.Spec.Flags.Has(SpecScript))
}

// checkRequestID returns an error if an operation from another node has an invalid request id or retention, or has a
// request id although it needs none ([Operation.TakesRequestID]). Retentions are encoded in whole milliseconds.
func checkRequestID(op *Operation) error {
	o := op.Idempotent
	switch {
	case o == nil:
		return nil
	case !op.TakesRequestID():
		return Malformed("request id of %s", op.Spec.FullName())
	case len(o.ID) == 0 || len(o.ID) > katakv.MaxRequestIDBytes:
		return Malformed("request id of %d bytes", len(o.ID))
	case o.Retention < 0 || o.Retention > katakv.MaxRequestRetention || o.Retention%time.Millisecond != 0:
		return Malformed("retention of %v", o.Retention)
	}
	return nil
}

// NewIdempotent returns a request id with the given bytes, which it keeps.
func NewIdempotent(id []byte) (*Idempotent, *katakv.Error) {
	if len(id) == 0 || len(id) > katakv.MaxRequestIDBytes {
		return nil, syntax.Invalidf("request id of %d bytes: it must have 1 to %d",
			len(id), katakv.MaxRequestIDBytes)
	}
	return &Idempotent{ID: id}, nil
}

// ErrReleasedRequest rejects an attempt whose client has since sent a later request of the same sequence; see package
// requestid. The attempt has no effect, but an earlier one may have had.
var ErrReleasedRequest = &katakv.Error{Code: katakv.CodeUnknown, Message: "this request id was released by a later " +
	"request of its sequence, and its reply is no longer stored: read the key instead of retrying"}

// IsReleasedRequest reports whether an error, which may come from another node, is [ErrReleasedRequest].
func IsReleasedRequest(err *katakv.Error) bool {
	return err.Code == ErrReleasedRequest.Code && err.Message == ErrReleasedRequest.Message
}

// nodeIDPrefix begins the ids that nodes add to some requests without one before they forward them, so that they can
// safely send them again.
const nodeIDPrefix = "\x00node"

const (
	// NodeRetention is how long a shard stores a request with an id from a node. It is longer than the replacement of a
	// leader takes.
	NodeRetention = 20 * time.Second
	// repeatedRetention replaces NodeRetention in a repeated request. Leaders recognise repeated requests by it.
	repeatedRetention = 2 * NodeRetention
)

// NodeIdempotent returns a request id that a node chooses. It is unique if the node never uses a number twice.
func NodeIdempotent(node katakv.NodeID, number uint64) *Idempotent {
	id := binary.BigEndian.AppendUint64([]byte(nodeIDPrefix), uint64(node))
	return &Idempotent{ID: binary.BigEndian.AppendUint64(id, number), Retention: NodeRetention}
}

// FromNode reports whether a node has chosen the id. The client does not know about such an id, so it is not held to
// the limits for ids of clients.
func (o *Idempotent) FromNode() bool {
	return len(o.ID) == len(nodeIDPrefix)+16 && string(o.ID[:len(nodeIDPrefix)]) == nodeIDPrefix
}

// Repeated returns the same id for the next attempt of a node, when an earlier one may still take effect.
func (o *Idempotent) Repeated() *Idempotent {
	return &Idempotent{ID: o.ID, Retention: repeatedRetention}
}

// MayHaveOtherAttempts reports whether another attempt of the request may still arrive. If so, the shard must store the
// request even if it has changed nothing. A client may repeat its id at any time; a node marks repeated requests, and
// those of a pipeline from the first attempt on, with [Idempotent.Repeated].
func (o *Idempotent) MayHaveOtherAttempts() bool {
	return !o.FromNode() || o.Retention >= repeatedRetention
}
