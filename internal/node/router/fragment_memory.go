package router

import (
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// PreparedCopies is how often the replies of a transaction are in memory: on leaders, in frames and on its node.
const PreparedCopies = 3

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

// payerOf returns the client's batch whose memory holds the answers to prepares, or nil. Transactions that share an
// attempt use the memory of the first one.
func payerOf(request *coordinator.Request) *Batch {
	t := request.Awaited()
	if t == nil || request.Transaction == nil {
		return nil
	}
	client, waits := t.Clients()[0].Caller.(*Batch)
	if !waits || client.Fragments == nil {
		return nil
	}
	return client
}

// hasLargeReplies reports whether a transaction has reserved for the replies that an earlier attempt has dropped.
func (b *Batch) hasLargeReplies() bool { return len(b.Calls) > 0 && b.Calls[0].JoinedBytes > 0 }

// limitsReplies reports whether leaders should withhold large replies to a request, which have no reservation.
func (r *Router) limitsReplies(request *coordinator.Request) bool {
	client := payerOf(request)
	return client != nil && !client.hasLargeReplies() && r.cluster.topology.Map.FeatureLevel >= feature.LimitedPrepares
}

// holdPrepared is holdFragment for a shard's answer to a request of the coordinator.
func (b *Batch) holdPrepared(reply *command.Reply) {
	client := payerOf(b.request)
	if client == nil || reply.Err != nil {
		return
	}
	answer, _ := txn.DecodeParticipantAnswer(reply) // the coordinator handles a malformed one
	b.fragmentBytes += PreparedCopies * (reply.Bytes() + answer.ReplyBytes)
	client.fragmentBytes = b.fragmentBytes
	switch {
	case answer.Outcome == txn.ParticipantTooLarge:
		*reply = command.ErrorReply(coordinator.ErrNoMemory)
	case client.Fragments.Lend(b.fragmentBytes) < b.fragmentBytes:
		*reply = command.ErrorReply(coordinator.ErrDroppedAnswer)
	}
}
