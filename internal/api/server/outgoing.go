package server

import (
	"bytes"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/store/syntax"
)

// replyMode is what CLIENT REPLY chose: off sends no replies at all.
type replyMode struct {
	off  bool
	skip bool // leave out the next reply
}

// flush sends the encoded replies in w. Meanwhile large ones are charged to the port's budget for unread replies, and
// shown in CLIENT LIST. It returns false if the client does not read them in time, or has disconnected.
func (c *conn) flush(w *workspace) bool {
	c.spill(w)
	c.outbox.Expect(0) // what is left waits for the client
	unread := c.server.unread
	size := min(w.writer.Len(), largestShare(unread))
	if more := size - c.replies.taken; more > control.FlushBytes { // not from holdReplies, such as the reply to KEYS
		unread.take(more)
		defer unread.tryResize(more, 0)
	}
	if unsent := size + c.outbox.Len(); unsent >= shownReplyBytes {
		c.status.held.unsent.Store(int64(unsent))
		defer c.status.held.unsent.Store(0)
	}
	err := c.sendSpooled()
	if err == nil {
		err = c.deliver(c.outgoing(w.writer.Bytes()))
	}
	if isTimeout(err) {
		c.recordRefusal(nil, errStalledReader)
	}
	w.writer.Reset()
	return err == nil
}

// outgoing returns the part of written, which holds whole replies, that CLIENT REPLY OFF or SKIP lets through. It
// counts these bytes as sent.
func (c *conn) outgoing(written []byte) []byte {
	if c.replyMode.skip && len(written) > 0 {
		written, c.replyMode.skip = written[replyBytes(written):], false
	}
	if c.replyMode.off {
		written = nil
	}
	c.server.recorder.CountSent(len(written))
	return written
}

// outputFull reports whether the withheld output and so many further bytes are due to be sent: they are large, or the
// client's own messages wait for them.
func (c *conn) outputFull(further int) bool {
	return len(c.withheld)+further >= c.replies.small || c.push.MessagesDue()
}

// deliverSoon is deliver, but leaves small replies to the next call of that rather than end a shared sync.
func (c *conn) deliverSoon(replies []byte) {
	if c.shared != nil && !c.outputFull(len(replies)) {
		c.withheld = append(c.withheld, replies...)
		return
	}
	_ = c.deliver(replies) // if it fails, so does the next read or write
}

// clientReply is CLIENT REPLY ON | OFF | SKIP. Only ON is answered.
func (r *request) clientReply() {
	choice := strings.ToLower(string(r.Args[2]))
	if choice != "on" && choice != "off" && choice != "skip" {
		r.Fail("syntax error")
		return
	}
	// Replies written so far still follow the old mode.
	r.deliverSoon(r.outgoing(r.W.Bytes()))
	r.W.Reset()
	switch choice {
	case "on":
		r.replyMode = replyMode{}
		r.OK()
	case "off":
		r.replyMode = replyMode{off: true}
	case "skip":
		r.replyMode.skip = !r.replyMode.off
	}
}

// replyBytes returns the length of the first complete RESP reply in written, so that CLIENT REPLY SKIP can drop it. The
// input comes from [resp.Writer], so it is not validated. A null has the length -1.
func replyBytes(written []byte) int {
	n := bytes.IndexByte(written, '\n') + 1
	size, elements := 0, 0
	switch written[0] {
	case '$', '=':
		if size = headerNumber(written[:n]); size >= 0 {
			return n + size + len("\r\n")
		}
	case '*', '~', '>':
		elements = headerNumber(written[:n])
	case '%':
		elements = 2 * headerNumber(written[:n])
	}
	for range max(elements, 0) {
		n += replyBytes(written[n:])
	}
	return n
}

// headerNumber returns the number in a line such as "$5\r\n".
func headerNumber(line []byte) int {
	n, _ := syntax.ParseInt(line[1 : len(line)-len("\r\n")])
	return int(n)
}

// SendPartial sends the part of a long reply that the handler has written so far, to bound its memory. It returns false
// if the connection must end.
func (r *request) SendPartial() bool {
	if r.replyMode.skip || r.shared != nil || r.push.Active() {
		return true // only a whole reply can be skipped or withheld, and a pushed message must not land inside one
	}
	return r.sendWritten()
}

// sendWritten sends all replies so far. It returns false if the connection must end.
func (r *request) sendWritten() bool {
	r.flushed += r.W.Len()
	sent := r.flush(&workspace{writer: r.W})
	r.closing = r.closing || !sent
	return sent
}

func (r *request) subscribe() {
	if r.CheckLevel() {
		defer r.sendConfirmations(r.W.Len())
		r.push.Subscribe(&r.Request)
	}
}

func (r *request) unsubscribe() {
	defer r.sendConfirmations(r.W.Len())
	r.push.Unsubscribe(&r.Request)
}

// sendConfirmations sends what was written since position from: CLIENT REPLY does not suppress confirmations of
// subscriptions. They do use up a SKIP.
func (r *request) sendConfirmations(from int) {
	if r.replyMode != (replyMode{}) {
		written := slices.Concat(r.outgoing(r.W.Bytes()[:from]), r.W.Bytes()[from:])
		r.replyMode.skip = false
		r.W.Reset()
		r.deliverSoon(written)
	}
}
