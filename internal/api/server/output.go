package server

import (
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/spool"
)

// output has the replies of a connection between the encoder and the socket. They leave in this order: withheld,
// outbox, and then those in the workspace's writer.
type output struct {
	server    *Server
	sequencer interface {
		BeginSharedSync()
		HasRunCalls() bool
	}
	link  *link
	gate  *gate // sending replies ends the writes for which CLIENT PAUSE waits
	push  *pubsub.Client
	stats *statistics

	protocol int
	// resp2Modules is set for a client that needs JSON and search replies in their RESP2 shape: see [isGlide].
	resp2Modules bool
	// withheld has replies that CLIENT REPLY has let through already. They may wait for the shared sync.
	withheld []byte
	outbox   spool.Outbox
	replies  replyShare
	// shared is nil unless the connection accepts provisional replies.
	shared    *sharedSync
	replyMode replyMode
}

func (o *output) init() {
	s := o.server
	o.protocol, o.outbox.Spool = resp.Protocol2, s.config.Spool
	budget := &s.config.Memory.Replies
	o.replies = replyShare{
		ctx: s.ctx, outbox: &o.outbox, budget: budget, memory: budget.Reserve(), patience: s.config.WriteTimeout,
		spilling: s.config.Memory.Spills.Reserve(), loan: s.config.Memory.Reads.NewLoan(),
		status: o.link.status, small: smallReplyBytes(budget),
	}
	if o.replies.small < control.FlushBytes { // socket buffers count toward the memory of a container
		o.link.net.limitUnsent(queuedFlushes * o.replies.small)
	}
}

// release frees what the replies of the last batch hold of the spool and of the node's budget.
func (o *output) release() {
	if o.outbox.InUse() || o.outbox.Len() > 0 {
		o.outbox.Release()
	}
	o.replies.release()
}

// isDue returns [sequencer.Progress.OutputDue], for the replies in w.
func (o *output) isDue(w *resp.Writer) bool {
	return o.outbox.Len() > 0 || o.outputFull(w.Len()) || o.push.MessagesDue()
}

// makeRoom precedes further replies in w. It returns false if those in w must be sent first: the client's own messages
// wait for them, or they are large. Large ones that exceed the node's budget move to the spool instead.
func (o *output) makeRoom(w *resp.Writer) bool {
	switch {
	case o.push.MessagesDue():
		return false
	case !o.outputFull(w.Len()):
		return true
	}
	return o.shared == nil && o.spill(w)
}

// write sends all replies so far. Meanwhile large replies are charged to the node's budget for unread replies, and
// shown in CLIENT LIST. It returns false if the connection must end: see [link.fatal].
func (o *output) write(w *resp.Writer) (connected bool) {
	o.spill(w)
	o.outbox.Expect(0) // what is left waits for the client
	o.replies.loan.Repay()
	o.replies.spilling.Release()
	size := min(w.Len(), largestShare(o.replies.budget))
	if size-o.replies.memory.Bytes() > account.FreeBytes { // not reserved, such as the reply to KEYS
		o.replies.memory.Force(size)
	}
	if unsent := size + o.outbox.Len(); unsent >= shownReplyBytes {
		o.link.status.held.unsent.Store(int64(unsent))
		defer o.link.status.held.unsent.Store(0)
	}
	err := o.sendSpooled()
	if err == nil {
		err = o.link.fatal(o.deliver(o.outgoing(w.Bytes())))
	}
	if isTimeout(err) {
		o.stats.recordRefusal(nil, errStalledReader)
	}
	o.replies.releaseSent()
	return err == nil
}

// mayWriteNow reports whether replies go straight from the writer to the socket.
func (o *output) mayWriteNow() bool {
	onlyInWriter := o.withheld == nil && o.outbox.Len() == 0
	return onlyInWriter && o.replyMode == replyMode{} && !o.push.Active()
}

// writeNow is write without blocking. It returns false if replies are left.
func (o *output) writeNow(w *resp.Writer) (complete bool) {
	if !o.mayWriteNow() {
		return false
	}
	o.gate.setWriting(false)
	sent := o.link.transport.WriteNow(w.Bytes())
	o.server.recorder.CountSent(sent)
	w.Discard(sent)
	return w.Len() == 0
}

// deliver sends the withheld replies and then further ones. No shared sync may be open.
func (o *output) deliver(replies []byte) error {
	o.gate.setWriting(false)
	if o.withheld != nil {
		replies, o.withheld = append(o.withheld, replies...), nil
	}
	if len(replies) > 0 { // with CLIENT REPLY OFF, a publisher does not wait
		o.push.AwaitDelivery()
	}
	// A connection that receives pushed messages has a queue for them. Replies use it too, which keeps both in order.
	if o.push.Active() {
		if o.push.IsFull() {
			o.link.hasReadDeadline = true
			o.link.turn.Yield()
			o.link.socket.readAheadDuring(func() int64 {
				_, bytes := o.push.Queued()
				return bytes
			}, o.push.AwaitCapacity)
		}
		return o.push.Reply(replies)
	}
	replies = replies[o.link.transport.WriteNow(replies):]
	if len(replies) == 0 {
		return nil
	}
	o.link.hasReadDeadline = true
	hasYielded := o.link.turn.Yield()
	o.link.socket.delaysOthers = !hasYielded
	return o.link.transport.WriteAll(replies)
}

// outgoing returns the part of written, which holds whole replies, that CLIENT REPLY OFF or SKIP lets through. It
// counts these bytes as sent.
func (o *output) outgoing(written []byte) []byte {
	if o.replyMode.skip && len(written) > 0 {
		written, o.replyMode.skip = written[replyBytes(written):], false
	}
	if o.replyMode.off {
		written = nil
	}
	o.server.recorder.CountSent(len(written))
	return written
}

// outputFull reports whether the withheld output and so many further bytes are due to be sent.
func (o *output) outputFull(further int) bool { return len(o.withheld)+further >= o.replies.small }
