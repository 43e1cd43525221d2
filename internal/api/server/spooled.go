package server

import (
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// maySpool reports whether output may go through the spool. CLIENT REPLY can only drop replies that are in memory.
func (c *conn) maySpool() bool { return c.outbox.Spool != nil && c.replyMode == replyMode{} }

// receiver returns the [router.Batch.Receiver] for the next batch.
func (c *conn) receiver() router.Receiver {
	switch {
	case !c.maySpool():
		return nil
	case c.protocol == resp.Protocol2:
		c.outbox.Wanted = command.RESP2
	case c.resp2Modules:
		c.outbox.Wanted = command.RESP3WithRESP2Modules
	default:
		c.outbox.Wanted = command.RESP3
	}
	return &c.outbox
}

// writeReply is [control.WriteReply] for a reply that may be spooled.
func (c *conn) writeReply(w *resp.Writer, topology *router.Topology, reply *command.Reply) {
	if reply.Kind != command.ReplySpooled {
		control.WriteReply(w, topology, reply)
		return
	}
	spooled := reply.Spooled()
	if w.Raw(spooled.Head); spooled.Bytes > 0 {
		c.outbox.Queue(w.Bytes(), spooled.ID)
		w.Reset()
	}
}

// reserveReplies is [replyShare.reserve], but does not wait if the spool can take the replies.
func (c *conn) reserveReplies(calls []router.Call) (again bool) {
	if size := replyMemory(calls); size <= c.replies.small || c.maySpool() && c.outbox.HasSpace(size) {
		c.replies.force(size)
		return false
	}
	return c.replies.reserve(calls)
}

// absorb moves a large reply to the spool before it is encoded, if the replies exceed the port's budget.
func (c *conn) absorb(call *router.Call) {
	switch {
	case !c.replies.excess || !c.maySpool():
	case call.Multi == router.NoMulti:
		c.outbox.Absorb(&call.Reply)
	default:
		for i := range call.Reply.Array {
			c.outbox.Absorb(&call.Reply.Array[i])
		}
	}
}

// spill moves the encoded replies to the spool if they exceed the port's budget, and reports whether it did.
func (c *conn) spill(w *workspace) bool {
	if !c.replies.excess || !c.maySpool() || !c.outbox.Spill(w.writer.Bytes()) {
		return false
	}
	w.writer.Reset()
	c.replies.releaseSent()
	return true
}

// sendSpooled sends the outbox. The caller must deliver the rest of the replies afterwards, even if that is empty.
func (c *conn) sendSpooled() error {
	if c.outbox.Len() == 0 {
		return nil
	}
	if c.push.Active() { // a pushed message must not land inside a reply
		defer c.push.Pin(c.push.Pin(true))
	}
	return c.outbox.Send(c.replies.small, func(piece []byte) error { return c.deliver(c.outgoing(piece)) })
}
