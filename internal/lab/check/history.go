package check

import (
	"math"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
)

// Kind is what an operation of a history does.
type Kind uint8

// The kinds, named after Redis commands except for the last three.
const (
	Get    Kind = iota + 1 // Keys[0] -> Bulk or Nil
	MGet                   // Keys -> Array
	Exists                 // Keys, counting repeats -> Int
	Strlen                 // Keys[0] -> Int
	Set                    // Keys[0], Values[0], Options -> OK, Nil, or with WithGet the old value
	SetNX                  // Keys[0], Values[0] -> Int 1 or 0
	MSet                   // Keys, Values -> OK
	Del                    // Keys -> Int
	IncrBy                 // Keys[0], Delta -> Int
	Append                 // Keys[0], Values[0] -> Int, the length after

	// CompareAndSet writes Values[1] if Keys[0] holds Values[0] -> Int 1 or 0. It stands for a write that is
	// conditional on a revision: if no value of a key is written twice, a value identifies its revision. Delta is free
	// for the recorder's use.
	CompareAndSet

	// Transaction executes Multi atomically -> Array of the replies of its steps, or Nil if a watched key had changed.
	// Keys are all keys in it, each once; they lie in one shard, so nothing divides them.
	Transaction
	// Refuse is a step that every shard refuses with an error: none of the transaction's steps then changes anything.
	Refuse
)

// Writes reports whether operations of this kind may change something.
func (k Kind) Writes() bool { return k >= Set }

// SetOptions are the options of Set.
type SetOptions uint8

// The options of Set.
const (
	IfAbsent SetOptions = 1 << iota
	IfPresent
	WithGet
)

// Never is the Return of an operation that may take effect at any time after its Call, or not at all.
const Never = time.Duration(math.MaxInt64)

// Operation is one command of a client with its result. An operation on several keys is atomic: if the cluster splits a
// command over shards, the recorder must record one Operation for each shard's fragment.
type Operation struct {
	// Client is the number of the caller. A client has one operation, or one pipeline, in flight at a time.
	Client int
	// Call and Return are when the operation was sent and answered, on one clock for the whole history. Return is Never
	// if the outcome is unknown.
	Call, Return time.Duration
	Kind         Kind
	Options      SetOptions
	Keys, Values []string
	Delta        int64
	Multi        *Multi // of a Transaction
	// Outcome is the result that the client got. For a failed read it is OutcomeNotApplied: such a read contains no
	// information.
	Outcome katakv.Outcome
	// Reply is the reply, if the outcome is OutcomeApplied.
	Reply Reply
	// Position is the place of the operation in a pipeline that must keep its order, from 1 on; otherwise 0. The
	// operations of a pipeline have the same Client and Call. Those with the same position have no order.
	Position int
	// Session is the number of the operation's session, 0 for none. The operations or pipelines of a session do not
	// overlap.
	Session int
	// Asked is the consistency that a read asked for, and Served how it was answered. The zero values mean the default,
	// and that the cluster did not say.
	Asked  katakv.Consistency
	Served katakv.Served
}

// Multi is the contents of a transaction.
type Multi struct {
	Watched []Watched
	// Steps are its commands. Only their kinds, options, keys, values and deltas are used.
	Steps []Operation
}

// Watched is a condition of a transaction: the value that a key must still hold. As in CompareAndSet, a value
// identifies its revision.
type Watched struct {
	Key, Value string
	Present    bool
	// Revision is free for the recorder's use.
	Revision int64
}

// Reply is the reply to an operation.
type Reply struct {
	Kind  ReplyKind
	Int   int64
	Bulk  string
	Array []Reply
	// Error is the message of a ReplyError: the operation was executed in its place in the order of operations, and
	// refused, as INCR of a word is. It changed nothing.
	Error string
}

// ReplyKind is the kind of a reply.
type ReplyKind uint8

// The kinds of replies.
const (
	Nil ReplyKind = iota
	OK
	Int
	Bulk
	Array
	ReplyError
)

// History is what the clients of a cluster sent and received, in any order.
type History []Operation

// IsRelevant reports whether the operation must be part of the linearizable order. Reads without a reply are not, and
// neither are writes that were not applied: nobody may see their values. Reads below LevelStrong have checkers of their
// own.
func (op *Operation) IsRelevant() bool {
	if !op.Kind.Writes() && op.Served.Level != katakv.LevelStrong {
		return false
	}
	return op.Outcome == katakv.OutcomeApplied || op.Outcome == katakv.OutcomeUnknown && op.Kind.Writes()
}

// MustBeWellFormed stops the process if the test client recorded the operation wrongly, since a verdict on such a
// history would be meaningless. The number of values must fit the kind, and the call must not be after the return. An
// operation that is checked for linearizability must have a return time exactly if its outcome is known.
func (op *Operation) MustBeWellFormed() {
	want := 0
	switch op.Kind {
	case Set, SetNX, Append:
		want = 1
	case CompareAndSet:
		want = 2
	case MSet:
		want = len(op.Keys)
	}
	ended := op.Return != Never
	switch {
	case op.Kind < Get || op.Kind > Transaction || (op.Kind == Transaction) != (op.Multi != nil) || len(op.Keys) == 0 ||
		len(op.Values) != want:
		invariant.Check(false, "recorded %d keys and %d values: %v", len(op.Keys), len(op.Values), op)
	case op.Call > op.Return || op.IsRelevant() && ended == (op.Outcome == katakv.OutcomeUnknown):
		invariant.Check(false, "recorded from %v to %v with outcome %d: %v", op.Call, op.Return, op.Outcome, op)
	}
}
