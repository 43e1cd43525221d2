package router

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// RunCrossSlot executes a batch whose only call is a packed [txn.Transaction] with keys in several slots, which no
// single shard can execute. It unpacks the commands into an atomic batch, has run execute that, and packs the replies
// into the one reply that a shard would give. For any other batch it returns false and does nothing.
func (b *Batch) RunCrossSlot(run func(Batch)) bool {
	if len(b.Calls) != 1 {
		return false
	}
	whole := &b.Calls[0]
	t := txn.Of(&whole.Operation)
	if t == nil || t.OneSlot() {
		return false
	}
	crossSlot := *b
	crossSlot.Mode, crossSlot.Atomic = Forward, &Atomic{Idempotent: whole.Operation.Idempotent}
	for _, w := range t.Watched {
		crossSlot.Atomic.Watched = append(crossSlot.Atomic.Watched, txn.WatchedIn{DB: t.DB, Watched: w})
	}
	crossSlot.Calls = make([]Call, len(t.Commands))
	for i, op := range t.Commands {
		op.DB, op.ScriptRules = t.DB, whole.Operation.ScriptRules
		crossSlot.Calls[i] = Call{Operation: op, Tracked: whole.Tracked, KeepsMessages: whole.KeepsMessages}
	}
	run(crossSlot)
	whole.Reply = crossSlot.AtomicReply()
	if len(crossSlot.Calls) > 0 {
		whole.ServedByShard = crossSlot.Calls[0].ServedByShard
	}
	return true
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
