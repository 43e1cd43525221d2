package server

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/api/server/session"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
)

// driver performs the effects of a connection's [session.Session], and reports their results to it. It decides nothing
// about order. handover.go explains which goroutine runs it.
type driver struct {
	*conn
	handover handover
	// onInput is [driver.received] as a function value, so that a read allocates none.
	onInput func(n int) []byte
	// hasNewInput is set if the parser has input with which no turn has begun yet.
	hasNewInput bool
	// inputShare is what the connection holds of the server's input budget, in bytes.
	inputShare int
	// stalledFor is how long the client has sent nothing within a command or transaction, in steps of contendedStall.
	stalledFor time.Duration
	// readAtOnce is set if the last turn had only reads, which were answered without waiting.
	readAtOnce bool
	// replied is set once the turn has had replies for [output.writeNow].
	replied bool
}

func newDriver(c *conn) *driver {
	d := &driver{conn: c}
	d.onInput, d.handover.done = d.received, d.completed
	return d
}

// advance performs effects until the session waits for input, and then returns true. It returns false if the session is
// closed, or if the runner must leave the next effect to another one.
func (d *driver) advance(r runner) (idle bool) {
	for {
		effect := d.session.Next()
		if effect == session.Read {
			d.endTurn()
			return true
		}
		if !d.perform(effect, r) {
			return false
		}
	}
}

// perform performs one effect, and returns false if the runner cannot continue. The own goroutine performs all effects.
// The others stop at these:
//
//	Collect, Start            a completion, which only finishes its own batch
//	Start                     also the socket's callback, unless the turn is a usual one
//	Reserve                   if the replies are large
//	Encode                    if there are deferred commands or spooled replies
//	Inspect                   a completion, if that needs the parser and the own goroutine reads meanwhile
//	Admit, Write              if there is a pause, or the replies do not leave at once
//	all others                always
func (d *driver) perform(effect session.Effect, r runner) bool {
	mayBlock := r == onOwnGoroutine
	switch effect {
	case session.Collect:
		if r == inCompletion {
			return false
		}
		d.collect()
		return true
	case session.Start:
		return r != inCompletion && d.start(r)
	case session.Reserve:
		return d.reserve(mayBlock)
	case session.Encode:
		e := encoder{d.conn}
		if !mayBlock && e.mayBlock() {
			return false
		}
		e.encodeBatch()
		return true
	case session.Inspect:
		return d.inspect(r)
	case session.Close:
		return false
	}
	if !mayBlock {
		return d.tryMeet(effect)
	}
	d.performBlocking(effect)
	return true
}

func (d *driver) performBlocking(effect session.Effect) {
	switch effect {
	case session.Handle:
		d.handle()
	case session.Linger:
		d.transport.Sleep(session.LingerStep, nil)
		d.session.Lingered()
	case session.Probe:
		d.probe()
	default:
		d.meet(effect)
	}
}

// beginTurn tells the session of new input.
func (d *driver) beginTurn() {
	d.hasNewInput = false
	d.session.Received(session.Arrival{
		At: d.recordInput(), Drained: d.session.RefusesWrites() && !d.transport.HasInput(), Dismissed: d.dismissed(),
	})
}

// endTurn releases what only a busy connection holds.
func (d *driver) endTurn() {
	w := d.w
	if w == nil {
		return
	}
	if w.arenaLent && !d.readAtOnce {
		w.arena = nil // operations may still point into it
	}
	d.w, w.arenaLent = nil, false
	w.release()
	d.releaseReplies()
	d.answering.Store(false)
	if d.dismissed() {
		d.extendGrace(d.server.config.StopGrace)
	}
}

func (d *driver) releaseReplies() {
	if d.outbox.InUse() || d.outbox.Len() > 0 {
		d.outbox.Release()
	}
	d.replies.release()
}

// collect performs [session.Collect].
func (d *driver) collect() {
	if d.w == nil {
		d.w = d.takeWorkspace()
	} else {
		d.w.clear()
		d.releaseReplies()
	}
	// After a turn of reads the next is likely to be like it, so its arguments go into reusable memory.
	if d.readAtOnce {
		if d.w.arena == nil {
			d.w.arena = new(resp.Arena)
		}
		d.parser.Lend(d.w.arena)
		defer d.parser.Lend(nil)
		d.w.arenaLent, d.readAtOnce = true, false
	}
	collector{d.conn}.collectBatch()
}

// start performs [session.Start]. It returns false if the runner must stop: either it has started nothing because that
// may block, or it has handed the connection over.
func (d *driver) start(r runner) bool {
	w := d.w
	isRerun := w.counted // after the replies were postponed or dropped
	usualTurn := !isRerun && d.isUsualTurn()
	if !usualTurn && r != onOwnGoroutine {
		return false
	}
	batch, refusal := &w.running, d.nextBatch(!usualTurn)
	handsOver := usualTurn && len(batch.Calls) == len(w.calls) && !runsApart(&batch.Calls[0])
	if refusal == nil && !handsOver && r != onOwnGoroutine {
		return false // the own goroutine chooses the same calls again
	}
	d.readAtOnce = false
	d.session.Started()
	switch {
	case refusal != nil:
		batch.Refuse(refusal)
	case d.overtakesFailedWrite(batch):
		batch.Refuse(pipeline.ErrSkipped)
		batch.Order = router.Unordered // so that it counts as no new failure
	case handsOver:
		return d.handOver(batch, r)
	default:
		d.shareSyncBetween(batch.Calls, w.calls[w.started+len(batch.Calls):w.until], w.topology)
		d.joinSharedSync(batch)
		w.publishes = w.publishes || d.shared != nil // the encoder then publishes the messages of scripts
		d.caller.Run(d.server.ctx, *batch)
	}
	d.complete()
	return true
}

// nextBatch sets [batchState.running] to the calls that start next, and returns the error if they must be refused. They
// have the same routing mode (forward or redirect) and envelope, and end before one whose permission was revoked. A
// KATA TRANSACTION over several slots is a batch of its own. With mayWait it first waits for capacity for the replies.
func (d *driver) nextBatch(mayWait bool) *katakv.Error {
	w := d.w
	calls, envelopes, topology := w.calls[w.started:w.until], w.envelopes[w.started:w.until], w.topology
	order := router.OrderStrict // writes with other commands between them are no bulk write
	if !w.defers {
		order = d.order(topology)
	}
	if w.resumed {
		w.resumed = false
		d.replies.release() // connections that waited for capacity while holding some could deadlock
	}
	if mayWait && !d.replies.awaitCapacity(calls) {
		d.caller.SetBatch(&w.running, calls, &dispatch.Options{Order: order})
		return errUnread
	}
	userChanged := d.identity.changed || !d.identity.current(d.server.config.Backend.Topology())
	if userChanged {
		denial := d.recheck(&calls[0].Operation)
		if denial != nil {
			d.caller.SetBatch(&w.running, calls[:1], &dispatch.Options{Order: order})
			return denial
		}
	}
	e, n := envelopes[0], 1
	mode, alone := d.mode(&calls[0].Operation, e.options, topology), runsApart(&calls[0])
	for !alone && n < len(calls) && envelopes[n] == e &&
		d.mode(&calls[n].Operation, e.options, topology) == mode && !runsApart(&calls[n]) &&
		d.identity.stillPermits(&calls[n].Operation) {
		n++
	}
	o := d.options(mode, order, e, topology)
	o.Receiver, o.Probes = d.receiver(), true
	d.caller.SetBatch(&w.running, calls[:n], &o)
	return nil
}

func runsApart(call *router.Call) bool {
	return call.Multi == router.NoMulti && isCrossSlotTxn(&call.Operation)
}

// complete tells the session that the running calls have their replies. It does not block.
func (d *driver) complete() {
	w := d.w
	if w.writes {
		d.recordFailure(w.running.Calls, w.running.Order)
	}
	w.started += len(w.running.Calls)
	// A postponed call starts again when the encoder reaches it. The calls after it must not overtake it.
	if w.started < w.until && anyPostponed(w.running.Calls) {
		for ; w.started < w.until; w.started++ {
			w.calls[w.started].Postpone()
		}
	}
	callsLeft := w.started < w.until
	d.session.Completed(session.Completion{
		CallsLeft: callsLeft, NeedsSync: d.shared != nil && !callsLeft && d.cannotWithhold(w.calls[w.encoded:]),
	})
}

// reserve performs [session.Reserve]. It returns false if that may block, and the runner must not.
//
// If the budget is exhausted, reads drop their replies while they wait for a share. They then run again, and come here
// a second time with that share.
func (d *driver) reserve(mayBlock bool) bool {
	w := d.w
	calls := w.calls[w.encoded:]
	small := replyMemory(calls) <= d.replies.small
	if !mayBlock && (!small || w.asksFrequency) {
		return false
	}
	if w.asksFrequency {
		d.estimateFrequencies(calls)
	}
	if w.counted {
		d.meter.Restart()
	} else {
		d.countBatch()
	}
	dropped := false
	if w.rerunsWithShare {
		d.keepReplies(calls)
	} else if !small {
		dropped = d.holdReplies(calls)
	}
	if dropped {
		w.started, w.until = w.encoded, len(w.calls)
	}
	w.rerunsWithShare = dropped
	d.session.Reserved(dropped)
	return true
}

// countBatch does the bookkeeping once the calls have their replies: KATA LAST, command statistics, CLIENT LIST, the
// slow log and activity samples.
func (d *driver) countBatch() {
	w := d.w
	if d.server.clustered() {
		d.redirected.record(w.calls, w.envelopes, w.topology) // to recognize a client that reads from followers
	}
	// Replies may redirect to nodes that only a newer topology knows.
	w.counted, w.topology = true, d.server.config.Backend.Topology()
	last := &w.calls[len(w.calls)-1]
	d.reads.recordServed(last)
	d.status.lastCommand.Store(monitoring.ClientSpec(last))
	d.meter.Finish(&w.tally, w.calls)
}

// inspect performs [session.Inspect]. It returns false if that needs the parser, and another goroutine has it.
func (d *driver) inspect(r runner) bool {
	if !d.session.MayLinger() && !d.dismissed() {
		d.session.Inspected(session.Input{})
		return true
	}
	if r == inCompletion && d.handover.readsMeanwhile {
		return false
	}
	d.session.Inspected(session.Input{
		Now: d.server.config.Now(), More: d.parser.Pending() || d.transport.HasInput(), Partial: d.parser.Pending(),
		Unsent:        d.w.writer.Len()+len(d.withheld) > 0,
		InTransaction: d.transaction.open || d.transaction.watched != nil,
		Dismissed:     d.dismissed(), Overdue: d.overdue(),
	})
	return true
}

// progress describes the connection after commands were answered.
func (c *conn) progress() session.Progress {
	if c.dismissed() && c.outOfTime(c.server.config.StopGrace) {
		c.session.End()
	}
	p := session.Progress{OutputDue: c.outbox.Len() > 0 || c.outputFull(c.w.writer.Len()) || c.push.MessagesDue()}
	collectsNext := !c.session.InLastBatch() && c.w.control == nil
	if collectsNext {
		p.InputLeft = c.parser.Pending()
	}
	p.MayHaveGone = c.mayHaveGone()
	return p
}
