package server

import (
	"bytes"
	"strings"

	"github.com/katakv/katakv/internal/store/syntax"
)

// replyMode is what CLIENT REPLY chose: off sends no replies at all.
type replyMode struct {
	off  bool
	skip bool // leave out the next reply
}

// clientReply is CLIENT REPLY ON | OFF | SKIP. Only ON is answered.
func (r *request) clientReply() {
	choice := strings.ToLower(string(r.Args[2]))
	if choice != "on" && choice != "off" && choice != "skip" {
		r.Fail("syntax error")
		return
	}
	// Replies written so far still follow the old mode.
	r.output.withheld = append(r.output.withheld, r.output.outgoing(r.W.Bytes())...)
	r.w.discardEncoded()
	switch choice {
	case "on":
		r.output.replyMode = replyMode{}
		r.OK()
	case "off":
		r.output.replyMode = replyMode{off: true}
	case "skip":
		r.output.replyMode.skip = !r.output.replyMode.off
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
	if r.output.replyMode.skip || r.output.shared != nil || r.push.Active() {
		return true // only a whole reply can be skipped or withheld, and a pushed message must not land inside one
	}
	return r.sendWritten()
}

// sendWritten sends all replies so far. It returns false if the connection must end.
func (r *request) sendWritten() bool {
	r.flushed += r.W.Len()
	return r.obligations.flush(r.w)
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
	if r.output.replyMode != (replyMode{}) {
		r.output.withheld = append(r.output.withheld, r.output.outgoing(r.W.Bytes()[:from])...)
		r.output.withheld = append(r.output.withheld, r.W.Bytes()[from:]...)
		r.output.replyMode.skip = false
		r.w.discardEncoded()
	}
}
