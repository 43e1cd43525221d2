package node

import (
	"context"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// awaitOverSlots executes an operation that waits for elements, such as BLPOP, whose keys are in several slots. It
// looks at one key after the other, and then waits until any of them has elements.
func (n *Node) awaitOverSlots(ctx context.Context, batch *router.Batch) {
	call := &batch.Calls[0]
	op, begun := call.Operation, clock.Monotonic()
	for {
		n.takeAtOnce(ctx, batch, &op)
		if !call.Reply.NoElements() {
			return
		}
		call.Reply.Kind = command.ReplyNilArray // as Redis answers every command that has timed out
		left := time.Duration(0)
		if op.Wait.Timeout > 0 {
			if left = begun + op.Wait.Timeout - clock.Monotonic(); left <= 0 {
				return
			}
		}
		if reply := n.awaitAnyKey(ctx, &op, left); reply.Kind == command.ReplyError {
			call.Reply = reply
			return
		} else if reply.NoElements() {
			return
		}
	}
}

// takeAtOnce executes the operation on one key after the other, until it gets an answer.
func (n *Node) takeAtOnce(ctx context.Context, batch *router.Batch, op *command.Operation) {
	for i := range op.Wait.Keys {
		atOnce := op.AtOnce(i)
		now := *batch
		if now.Calls = []router.Call{{Operation: atOnce}}; atOnce.OneSlot() {
			// In a transaction it does not wait, whoever executes it.
			alone := command.Transaction{DB: op.DB, Commands: []command.Operation{atOnce}}
			now.Calls[0].Operation, _ = alone.Operation()
			n.execute(ctx, now)
			if reply := &now.Calls[0].Reply; reply.Kind == command.ReplyArray && len(reply.Array) == 1 {
				*reply = reply.Array[0]
			}
		} else {
			now.Atomic = &router.Atomic{}
			n.executeStage(ctx, now)
		}
		now.Calls[0].Operation = *op
		if batch.Calls[0] = now.Calls[0]; !now.Calls[0].Reply.NoElements() {
			return
		}
	}
}

// awaitAnyKey waits until one of the keys has elements. The reply is nil if none had any in time, or ctx has ended.
func (n *Node) awaitAnyKey(ctx context.Context, op *command.Operation, timeout time.Duration) command.Reply {
	waits := make([]command.Operation, op.Wait.Keys)
	for i := range waits {
		waits[i] = command.AwaitElements(op.Key(i), op.Wait.Type, timeout)
		waits[i].DB = op.DB
	}
	return n.awaitAny(ctx, waits)
}

// awaitAny executes operations that wait and take nothing. It returns the reply of the first that ends.
func (n *Node) awaitAny(ctx context.Context, waits []command.Operation) command.Reply {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	replies := make(chan command.Reply, len(waits))
	for i := range waits {
		started := n.group.Start(func() {
			calls := []router.Call{{Operation: waits[i]}}
			n.execute(ctx, router.Batch{Mode: router.Forward, Calls: calls})
			replies <- calls[0].Reply
		})
		if !started {
			replies <- command.Reply{}
		}
	}
	return <-replies
}
