package server

import (
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/router"
)

// A batch with writes waits for the disk, but its connection's goroutine does not: it submits the batch and goes back
// to waiting for input. One goroutine of the node then calls replySubmitted for all connections of a log entry.
//
// From the submission until a token arrives in submitted.ended, the connection's state belongs to that call. The
// goroutine only reads the socket into the parser, which replySubmitted does not use. In particular it parses no
// further command, so a connection has at most one batch in flight. That is what keeps its effects and replies in
// order.

// submitted is a connection's batch that runs without its goroutine.
type submitted struct {
	// batch is nil if there is none. Only the connection's goroutine changes it.
	batch *workspace
	order router.Order
	// run is set for a lone write, which awaitSubmitted executes. The goroutine reads no input meanwhile.
	run func()
	// ended receives one token for each submission.
	ended chan struct{}
	// reply is replySubmitted as a function value, so that a submission allocates none.
	reply func()
}

// trySubmit starts a batch with writes without waiting for it. A goroutine of the node later sends the replies, in
// replySubmitted. It returns false, and has executed nothing, if the connection's own goroutine must execute the batch.
func (c *conn) trySubmit(w *workspace) (ok bool) {
	// A submission bypasses execute, and its replies are written by a goroutine that must not block. So it is refused
	// for all that needs execute or may wait: a PUBLISH inside MULTI, a large buffer that read must account for,
	// invalidations to hold back, an exceeded reply budget, or a cross-shard transaction.
	if w.publishes || c.hasLargeBuffer() || c.push.Tracking().On() ||
		c.replies.budget.exceeded.Load() || len(w.calls) == 1 && isCrossSlotTxn(&w.calls[0].Operation) {
		return false
	}
	batch := c.nextBatch(w, 0, len(w.calls))
	if len(batch.Calls) < len(w.calls) {
		return false
	}
	s := &c.submitted
	if s.reply == nil {
		s.ended, s.reply = make(chan struct{}, 1), c.replySubmitted
	}
	// Suspend and CLIENT PAUSE publish their state and then wait for these flags; here the flags are set and then that
	// state is read. So at least one side sees the other. In the opposite order, a write could start after a pause had
	// been acknowledged. s.batch is set first too, because the reply may come before TrySubmit returns.
	c.answering.Store(true)
	c.writing.Store(true)
	s.batch, s.order = w, batch.Order
	var run func()
	if c.server.suspended.Load() == nil && c.server.pauses.current.Load() == nil {
		run, ok = c.server.config.Backend.TrySubmit(c.server.ctx, batch, s.reply)
	}
	if !ok {
		s.batch = nil
		c.answering.Store(false)
		c.writing.Store(false)
	} else if run != nil { // otherwise replySubmitted may be reading s already
		s.run = run
	}
	return ok
}

// replySubmitted finishes a batch of writes that trySubmit has started. It runs on a goroutine of the node that serves
// many connections, so it sends the replies only if that needs no waiting. Otherwise it leaves them in pendingBatch,
// and wakes the connection's goroutine.
func (c *conn) replySubmitted() {
	s := &c.submitted
	// The token hands the connection back to its goroutine, so it must be sent last, even after a panic.
	defer func() { s.ended <- struct{}{} }()
	defer panics.Recover("Redis connection", func() {
		c.closing = true
		c.net.wake()
	})
	w := s.batch
	c.writing.Store(false)
	c.caller.Complete(w.calls, s.order)
	c.finishBatch(w)
	if s.run != nil { // a timeout must reach the client even if its goroutine waits for a stalled disk
		c.endInterruption(false)
	}
	// After a failed write or a dismissal, the connection's goroutine has decisions to make before the replies leave:
	// see endInterruption and answerWhenResumed.
	if !c.caller.Interrupted() && !c.dismissed() && c.sendNow(w) {
		w.release()
		c.answering.Store(false)
		return
	}
	// w keeps the replies that are not sent, and executed keeps the writes from running twice. answer finishes
	// pendingBatch before it parses anything else, so no later reply can overtake these. answering stays set, so that
	// Suspend waits for them.
	c.pendingBatch = w
	c.net.wake()
}

// awaitSubmitted waits until the connection's state belongs to its goroutine again.
func (c *conn) awaitSubmitted() {
	if c.submitted.run != nil {
		c.submitted.run()
	}
	if c.submitted.batch != nil {
		<-c.submitted.ended
		c.endSubmitted()
	}
}

// pollSubmitted reports whether no submitted batch of writes is running, without waiting. If one has just ended, the
// connection's goroutine takes its state back from replySubmitted.
func (c *conn) pollSubmitted() bool {
	if c.submitted.batch == nil {
		return true
	}
	select {
	case <-c.submitted.ended:
		c.endSubmitted()
		return true
	default:
		return false
	}
}

// endSubmitted takes the connection's state back after replySubmitted has finished a batch of writes. If that has left
// replies in pendingBatch, it prepares the batch for [conn.answer].
func (c *conn) endSubmitted() {
	c.submitted.batch, c.submitted.run = nil, nil
	if c.pendingBatch == nil {
		return
	}
	c.hasReadDeadline = true // wake has set one
	if c.parser.Pending() {  // more commands have arrived meanwhile, so answer must continue after this batch
		c.pendingBatch.endReason = nil
	}
}
