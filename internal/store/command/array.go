package command

import "github.com/katakv/katakv/internal/store/collection"

// Array builds a reply from elements that a command passes over, and charges their memory. If that is too much, the
// command is refused, which ends its scan.
type Array struct {
	tx    Tx
	reply Reply
	// expected is the number of values that were charged in advance, without their contents.
	expected int
}

// NewArray begins a reply of a kind that has elements. expected is the number of values, as far as it is known.
func NewArray(tx Tx, kind ReplyKind, expected int) Array {
	a := Array{tx: tx, reply: Reply{Kind: kind}, expected: expected}
	if expected > 0 && tx.Hold(expected*collection.ValueBytes) {
		a.reply.Array = make([]Reply, 0, min(expected, collection.MaxExpected))
	}
	return a
}

// AddBulk adds a copy of a string.
func (a *Array) AddBulk(b []byte) {
	if a.hold(len(b)) {
		a.reply.Array = append(a.reply.Array, BulkReply(append([]byte{}, b...)))
	}
}

// Add adds a value, which the reply keeps.
func (a *Array) Add(value Reply) {
	if a.hold(max(value.Bytes()-collection.ValueBytes, len(value.Bulk))) {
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
