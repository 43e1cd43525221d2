package server

import (
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// maySpool reports whether output may go through the spool. CLIENT REPLY can only drop replies that are in memory.
func (o *output) maySpool() bool { return o.outbox.Spool != nil && o.replyMode == replyMode{} }

// receiver returns the [router.Batch.Receiver] for the next batch.
func (o *output) receiver() router.Receiver {
	switch {
	case !o.maySpool():
		return nil
	case o.protocol == resp.Protocol2:
		o.outbox.Wanted = command.RESP2
	case o.resp2Modules:
		o.outbox.Wanted = command.RESP3WithRESP2Modules
	default:
		o.outbox.Wanted = command.RESP3
	}
	return &o.outbox
}

// writeReply is [control.WriteReply] for a reply that may be spooled.
func (o *output) writeReply(w *resp.Writer, topology *router.Topology, reply *command.Reply) {
	if reply.Kind != command.ReplySpooled {
		control.WriteReply(w, topology, reply)
		return
	}
	spooled := reply.Spooled()
	w.Raw(spooled.Head)
	if spooled.Bytes > 0 {
		o.outbox.Queue(w.Bytes(), spooled.ID)
		w.Reset()
	}
}

// writeElement is writeReply for the reply to a command of a transaction. If the replies exceed the node's budget, they
// move to the spool while they are encoded, so that they are not in memory twice.
func (o *output) writeElement(w *resp.Writer, topology *router.Topology, reply *command.Reply) {
	o.writeReply(w, topology, reply)
	if o.replies.excess && o.shared == nil && o.outputFull(w.Len()) {
		o.spill(w)
	}
}

// absorb moves a large reply to the spool before it is encoded. It is for replies that exceed the node's budget.
func (o *output) absorb(call *router.Call) {
	switch {
	case !o.maySpool():
	case call.Multi == router.NoMulti:
		o.outbox.Absorb(&call.Reply)
	default:
		for i := range call.Reply.Array {
			o.outbox.Absorb(&call.Reply.Array[i])
		}
	}
}

// spill moves the encoded replies to the spool if they exceed the node's budget, and reports whether it did.
func (o *output) spill(w *resp.Writer) bool {
	if !o.replies.excess || !o.maySpool() || !o.outbox.Spill(w.Bytes()) {
		return false
	}
	w.Reset()
	o.replies.releaseSent()
	return true
}

// sendSpooled sends the outbox. The caller must deliver the rest of the replies afterwards, even if that is empty.
func (o *output) sendSpooled() error {
	if o.outbox.Len() == 0 {
		return nil
	}
	if o.push.Active() { // a pushed message must not land inside a reply
		defer o.push.Pin(o.push.Pin(true))
	}
	send := func(piece []byte) error { return o.link.fatal(o.deliver(o.outgoing(piece))) }
	return o.outbox.Send(o.replies.small, send)
}

// holdReplies charges the calls' replies to the node's budget for unread replies, until [replyShare.release]. If the
// budget is full and the spool is full or lags, a read-only batch drops its replies and waits for its turn. holdReplies
// then returns true: the calls must be executed again, and be passed to [output.keepReplies].
func (o *output) holdReplies(calls []router.Call) (again bool) {
	size := replyMemory(calls)
	if size > account.FreeBytes && o.maySpool() && o.outbox.HasSpace(size) {
		again = o.replies.reserveSpill(calls, size)
	} else {
		again = o.replies.reserve(calls)
	}
	if !again {
		o.keepReplies(calls)
	}
	return again
}

// keepReplies prepares replies for which the connection has its share of the budget.
func (o *output) keepReplies(calls []router.Call) {
	o.replies.unwritten = replyMemory(calls)
	hasWaitedForSpool := o.replies.spilling.Bytes() > 0 && o.replies.memory.Bytes() == 0
	if hasWaitedForSpool {
		o.replies.force(o.replies.unwritten)
	}
	// Replies that may wait for a slow client must not keep blocks of the engine's cache alive.
	if o.replies.unwritten > o.replies.small && !o.replies.excess {
		detachValues(calls)
	}
}
