package command

import "github.com/katakv/katakv/internal/store/collection"

// Sink takes the elements of a reply one by one, and encodes them for the client at once.
type Sink interface {
	// Emit takes the next element of a reply of a kind, and keeps none of its memory. A failure refuses the command.
	Emit(kind ReplyKind, element Reply)
	// EmitBulk is Emit for a string.
	EmitBulk(kind ReplyKind, element []byte)
}

// Array builds a command's whole reply from elements that the command passes over. It streams them to the [Sink] if
// there is one. Otherwise it keeps them, and charges their memory. A refusal ends the command's scan.
type Array struct {
	tx    Tx
	sink  Sink
	reply Reply
	// expected is the number of values that were charged in advance, without their contents.
	expected int
}

// NewArray begins a reply of a kind that has elements. expected is the number of values, as far as it is known.
func NewArray(tx Tx, kind ReplyKind, expected int) Array {
	a := Array{tx: tx, sink: tx.Sink(expected), reply: Reply{Kind: kind}, expected: expected}
	if a.sink == nil && expected > 0 && tx.Hold(expected*collection.ValueBytes) {
		a.reply.Array = make([]Reply, 0, min(expected, collection.MaxExpected))
	}
	return a
}

// AddBulk adds a copy of a string.
func (a *Array) AddBulk(b []byte) {
	if a.sink != nil {
		a.sink.EmitBulk(a.reply.Kind, b)
	} else if a.hold(len(b)) {
		a.reply.Array = append(a.reply.Array, BulkReply(append([]byte{}, b...)))
	}
}

// Add adds a value, which the reply keeps.
func (a *Array) Add(value Reply) {
	if a.sink != nil {
		a.sink.Emit(a.reply.Kind, value)
	} else if a.hold(max(value.Bytes()-collection.ValueBytes, len(value.Bulk))) {
		a.reply.Array = append(a.reply.Array, value)
	}
}

// hold charges the next value, whose contents take so many bytes.
func (a *Array) hold(bytes int) bool {
	if len(a.reply.Array) >= a.expected {
		bytes += collection.ValueBytes
	}
	return a.tx.Hold(bytes)
}

// Reply returns the finished reply.
func (a *Array) Reply() Reply { return a.reply }
