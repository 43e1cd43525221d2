package router

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// RunCrossSlot executes a batch whose only call is a packed [txn.Transaction] with keys in several slots, which no
// single shard can execute. It unpacks the commands into an atomic batch, has run execute that, and packs the replies
// into the one reply that a shard would give. For any other batch, also for a [Call.Multi], it returns false and does
// nothing.
func (b *Batch) RunCrossSlot(run func(Batch)) bool {
	if len(b.Calls) != 1 || b.Calls[0].Multi != NoMulti {
		return false
	}
	whole := &b.Calls[0]
	t := txn.Of(&whole.Operation)
	if t == nil || t.OneSlot() {
		return false
	}
	crossSlot := *b
	crossSlot.Mode, crossSlot.Atomic = Forward, &Atomic{Idempotent: whole.Operation.Idempotent}
	crossSlot.Atomic.Watched = t.AppendWatched(nil)
	crossSlot.Calls = whole.AppendCommands(nil, t)
	run(crossSlot)
	crossSlot.FoldInto(whole)
	return true
}

// AppendCommands appends a call for each command of t, the transaction that c contains. They inherit the options of c.
func (c *Call) AppendCommands(calls []Call, t *txn.Transaction) []Call {
	calls, whole := slices.Grow(calls, len(t.Commands)), &c.Operation
	for _, op := range t.Commands {
		op.DB, op.NoTouch = t.DB, whole.NoTouch
		op.ScriptRules, op.ReportsReads = whole.ScriptRules, whole.ReportsReads && op.MayHaveScripts()
		calls = append(calls, Call{Operation: op, Tracked: c.Tracked, KeepsMessages: c.KeepsMessages})
	}
	return calls
}

// FoldInto gives one call the result of an atomic batch, as if a single shard had executed the transaction.
func (b *Batch) FoldInto(whole *Call) {
	if whole.Reply = b.AtomicReply(); len(b.Calls) > 0 {
		whole.ServedByShard = b.Calls[0].ServedByShard
	}
}

// Refuse answers all calls with an error.
func (b *Batch) Refuse(err *katakv.Error) {
	for i := range b.Calls {
		b.Calls[i].Reply = command.ErrorReply(err)
	}
	if b.Atomic != nil {
		b.Atomic.Err = err
	}
}

// AtomicReply returns the reply to an atomic batch as a whole: an array, or nil if a watched key has changed.
func (b *Batch) AtomicReply() command.Reply {
	switch {
	case b.Atomic.Err != nil:
		return command.ErrorReply(b.Atomic.Err)
	case b.Atomic.Changed:
		return command.Reply{}
	}
	reply := command.Reply{Kind: command.ReplyArray}
	for i := range b.Calls {
		reply.Array = append(reply.Array, b.Calls[i].Reply)
	}
	return reply
}
