package server

import (
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/spool"
)

// output has the replies of a connection between the encoder and the socket. They leave in this order: withheld,
// outbox, and then those in the workspace's writer.
type output struct {
	conn *conn
	// withheld has replies that CLIENT REPLY has let through already. They may wait for the shared sync.
	withheld []byte
	outbox   spool.Outbox
	replies  replyShare
	// shared is nil unless the connection accepts provisional replies.
	shared    *sharedSync
	replyMode replyMode
	// repliesLost is set once a write has shown that the client has closed the connection.
	repliesLost bool
}

// write performs [session.Write]. Meanwhile large replies are charged to the port's budget for unread replies, and
// shown in CLIENT LIST. It returns false if the connection must end: see [conn.fatal].
func (o *output) write(w *resp.Writer) (connected bool) {
	c := o.conn
	o.spill(w)
	o.outbox.Expect(0) // what is left waits for the client
	size := min(w.Len(), largestShare(c.server.unread))
	if more := size - o.replies.taken; more > control.FlushBytes { // not reserved, such as the reply to KEYS
		c.server.unread.take(more)
		defer c.server.unread.tryResize(more, 0)
	}
	if unsent := size + o.outbox.Len(); unsent >= shownReplyBytes {
		c.status.held.unsent.Store(int64(unsent))
		defer c.status.held.unsent.Store(0)
	}
	err := o.sendSpooled()
	if err == nil {
		err = c.fatal(o.deliver(o.outgoing(w.Bytes())))
	}
	if isTimeout(err) {
		c.recordRefusal(nil, errStalledReader)
	}
	o.replies.releaseSent()
	return err == nil
}

// mayWriteNow reports whether replies go straight from the writer to the socket.
func (o *output) mayWriteNow() bool {
	onlyInWriter := o.withheld == nil && o.outbox.Len() == 0
	return onlyInWriter && o.replyMode == replyMode{} && !o.conn.push.Active()
}

// writeNow is write without blocking. It returns false if replies are left.
func (o *output) writeNow(w *resp.Writer) (complete bool) {
	if !o.mayWriteNow() {
		return false
	}
	o.conn.setWriting(false)
	sent := o.conn.transport.WriteNow(w.Bytes())
	o.conn.server.recorder.CountSent(sent)
	w.Discard(sent)
	return w.Len() == 0
}

// deliver sends the withheld replies and then further ones. No shared sync may be open.
func (o *output) deliver(replies []byte) error {
	c := o.conn
	c.setWriting(false)
	if o.withheld != nil {
		replies, o.withheld = append(o.withheld, replies...), nil
	}
	if len(replies) > 0 { // with CLIENT REPLY OFF, a publisher does not wait
		c.push.AwaitDelivery()
	}
	// A connection that receives pushed messages has a queue for them. Replies use it too, which keeps both in order.
	if c.push.Active() {
		if c.push.IsFull() {
			c.hasReadDeadline = true
			c.socket.readAheadDuring(func() int64 {
				_, bytes := c.push.Queued()
				return bytes
			}, c.push.AwaitCapacity)
		}
		return c.push.Reply(replies)
	}
	replies = replies[c.transport.WriteNow(replies):]
	if len(replies) == 0 {
		return nil
	}
	c.hasReadDeadline = true
	return c.transport.WriteAll(replies)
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
	o.conn.server.recorder.CountSent(len(written))
	return written
}

// outputFull reports whether the withheld output and so many further bytes are due to be sent.
func (o *output) outputFull(further int) bool { return len(o.withheld)+further >= o.replies.small }
