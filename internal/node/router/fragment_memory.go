package router

import (
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/store/command"
)

// preparedCopies is how often the replies of a transaction are in memory: on the leaders, in frames and on its own node.
const preparedCopies = 3

// MayDropReplies reports whether a batch may have [Batch.Fragments]. A transaction with a request id has only short
// replies.
func (b *Batch) MayDropReplies() bool {
	switch {
	case b.Urgent:
		return false
	case b.Atomic != nil:
		return b.Atomic.Idempotent == nil
	}
	return b.Provisional == nil && !b.Waits() && !AnyWrites(b.Calls)
}

// holdFragment counts the reply to a fragment of a call, and replaces it by an error if there is no memory for it.
func (b *Batch) holdFragment(call int, reply *command.Reply) {
	if b.Fragments == nil {
		return
	}
	bytes := reply.Bytes()
	b.Calls[call].JoinedBytes += bytes
	b.fragmentBytes += bytes
	b.Dropped = b.Dropped || b.Fragments.Lend(b.fragmentBytes) < b.fragmentBytes
	if b.Dropped {
		*reply = command.ErrorReply(coordinator.ErrNoMemory)
	}
}

// holdPrepared is holdFragment for a shard's answer to a prepare. Transactions that share an attempt use the memory of
// the first one.
func (b *Batch) holdPrepared(answer *command.Reply) {
	t := b.request.Awaited()
	if t == nil {
		return
	}
	client, waits := t.Clients()[0].Caller.(*Batch)
	if !waits || client.Fragments == nil {
		return
	}
	b.fragmentBytes += preparedCopies * answer.Bytes()
	client.fragmentBytes = b.fragmentBytes
	if client.Fragments.Lend(b.fragmentBytes) < b.fragmentBytes {
		*answer = command.ErrorReply(coordinator.ErrDroppedAnswer)
	}
}
