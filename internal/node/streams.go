package node

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// regroupInterval is how long a consumer waits for entries in several slots before it looks for its groups again: they
// may have been deleted, or set back.
const regroupInterval = 5 * time.Second

// claimInterval takes its place with CLAIM: entries become idle, or are released, without ending the wait for new ones.
const claimInterval = 200 * time.Millisecond

// readsSpreadStreams reports whether a batch is one XREAD or XREADGROUP of streams in several slots.
func readsSpreadStreams(batch *router.Batch) bool {
	if len(batch.Calls) != 1 || batch.Atomic != nil || batch.Mode != router.Forward {
		return false
	}
	op := &batch.Calls[0].Operation
	return op.Spec.StreamsAt > 0 && !op.OneSlot()
}

// readSpreadStreams executes such a batch: see [command.SpreadRead].
func (n *Node) readSpreadStreams(ctx context.Context, batch *router.Batch) {
	call := &batch.Calls[0]
	read, wait, begun := command.SpreadStreams(&call.Operation), call.Operation.Wait, clock.Monotonic()
	for {
		if questions := read.AskLastIDs(); len(questions) > 0 {
			answers, _ := n.executeEach(ctx, batch, questions)
			if err := read.Learn(answers); err != nil {
				call.Reply = command.ErrorReply(err)
				return
			}
			call.Operation = read.Whole()
		}
		replies, served := n.executeEach(ctx, batch, read.Reads())
		call.Reply, call.Parts = read.Join(replies), served
		if !call.Reply.NoElements() || wait == nil {
			return
		}
		timeout := regroupInterval
		if wait.Claims {
			timeout = claimInterval
		}
		if wait.Timeout > 0 {
			left := begun + wait.Timeout - clock.Monotonic()
			if left <= 0 {
				return
			}
			timeout = min(timeout, left)
		}
		if reply := n.awaitAny(ctx, read.Waits(timeout)); reply.Kind == command.ReplyError {
			call.Reply = reply
			return
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// executeEach executes operations with the options of a batch, each for itself.
func (n *Node) executeEach(
	ctx context.Context, batch *router.Batch, operations []command.Operation,
) (replies []command.Reply, served []katakv.Served) {
	each := *batch
	each.Calls, replies = make([]router.Call, len(operations)), make([]command.Reply, len(operations))
	for i := range operations {
		each.Calls[i].Operation = operations[i]
	}
	n.execute(ctx, each)
	for i := range each.Calls {
		replies[i] = each.Calls[i].Reply
		if each.Calls[i].Served.Index != 0 {
			served = append(served, each.Calls[i].Served)
		}
	}
	return replies, served
}
