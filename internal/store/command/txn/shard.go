package txn

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// Commands are the rows of this package.
var Commands command.Family

// Shard is what these commands need of [command.Tx.Internode].
type Shard interface {
	// PrepareParticipant executes this shard's share of a cross-shard transaction on trial, logs it and locks its keys.
	// Its reply is a [ParticipantAnswer].
	PrepareParticipant(p *Participant) command.Reply
	// StepTransaction does the next step of such a transaction in a slot. Its reply is a [State].
	StepTransaction(id ID, s katakv.Slot, step Step) command.Reply
	// Remember stores a request that this shard has not executed alone, and its reply, in the slot of a key. It refuses
	// the command with [katakv.CodeReused] if the slot knows the request id.
	Remember(key []byte, r *Remembered)
	// Recall returns the reply of such a request as the only element of an array, or nil.
	Recall(key []byte, r *Remembered) command.Reply
	// Reserve reserves a key and returns its revision, and Unreserve releases the key; see [Reservation].
	Reserve(key []byte, r Reservation) katakv.Revision
	Unreserve(key []byte, holder ID)
}
