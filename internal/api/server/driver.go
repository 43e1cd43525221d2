package server

import (
	"time"

	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/api/server/sequencer"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// driver performs the effects of a connection's [sequencer.Sequencer], and reports their results to it. handover.go
// explains which goroutine runs it.
type driver struct {
	server      *Server
	sequencer   *sequencer.Sequencer
	link        *link
	stats       *statistics
	parser      *parser
	transaction *transaction
	push        *pubsub.Client
	gate        *gate
	output      *output
	obligations *obligations

	reader     reader
	collector  collector
	dispatcher dispatcher
	encoder    encoder
	responder  *responder

	// w is nil between turns.
	w        *workspace
	handover handover
	// batchMemory is the workspace's part of the input budget.
	batchMemory account.Reservation
	// onInput is [driver.received] as a function value, so that a read allocates none.
	onInput func(n int) []byte
	// hasNewInput is set if the parser has input with which no turn has begun yet.
	hasNewInput bool
	// readAtOnce is set if the last turn had only reads, which were answered without waiting.
	readAtOnce bool
	// wasLarge is set if the last turn had a long batch or large replies.
	wasLarge bool
	// replied is set once the turn has had replies for [output.writeNow].
	replied bool
	// gatheringSince is when the turn has begun, or has last sent its replies before a search.
	gatheringSince time.Time
}

// advance performs effects until the sequencer waits for input, and then returns true. It returns false if the
// connection must close, or if the runner must leave the next effect to another one.
func (d *driver) advance(r runner) (idle bool) {
	for {
		effect := d.sequencer.Next()
		switch {
		case effect == sequencer.Read:
			d.endTurn()
			return true
		case effect == sequencer.Close:
			return false
		case r == onOwnGoroutine:
			d.perform(effect)
		default:
			continues := d.tryPerform(effect, r)
			if !continues {
				return false
			}
		}
	}
}

// perform performs an effect on the connection's own goroutine. It may block.
func (d *driver) perform(effect sequencer.Effect) {
	switch effect {
	case sequencer.Collect:
		connected := d.awaitMemory()
		if !connected {
			d.sequencer.Abort()
			return
		}
		d.collect()
	case sequencer.Start:
		d.start()
	case sequencer.Postpone:
		d.dispatcher.postpone(d.w)
	case sequencer.Reserve:
		d.sequencer.Reserved(d.dispatcher.reserve(d.w))
	case sequencer.Encode:
		d.encode()
	case sequencer.Handle:
		d.responder.answerControl(d.w)
		d.sequencer.Handled(d.progress())
	case sequencer.Probe:
		d.probe()
	case sequencer.Inspect:
		d.inspect()
	case sequencer.Linger:
		d.link.transport.Sleep(sequencer.LingerStep, nil)
		d.sequencer.Lingered()
	default:
		d.obligations.meet(effect, d.w)
	}
}

// beginTurn tells the sequencer of new input.
func (d *driver) beginTurn() {
	d.hasNewInput = false
	arrival := sequencer.Arrival{At: d.stats.recordInput(), Dismissed: d.link.dismissed()}
	d.gatheringSince = arrival.At
	if d.sequencer.RefusesWrites() { // otherwise the system call is not needed
		arrival.Drained = !d.link.transport.HasInput()
	}
	d.sequencer.Received(arrival)
}

// endTurn releases the workspace and the memory for replies, so that an idle connection holds neither.
func (d *driver) endTurn() {
	if d.w == nil { // no turn is open: another runner may have ended it
		return
	}
	d.wasLarge = d.w.release(d.readAtOnce)
	d.w = nil
	d.output.release()
	d.gate.endTurn()
	if !d.link.repliesLost { // otherwise it works off its input at once, and so makes room for a new connection
		d.link.turn.End()
	}
	if d.link.dismissed() {
		d.link.extendGrace(d.server.config.StopGrace)
	}
}

// expectedBatchBytes returns what a new turn should reserve before it parses its input.
func (d *driver) expectedBatchBytes() int {
	// A short command has about this size, and a batch has at most maxBatchCommands.
	const commandBytes = 32
	expected := min(d.parser.BufferedBytes()/commandBytes, maxBatchCommands) * callBytes
	// A connection that holds memory must not wait for more: its batches end early instead.
	holdsMemory := d.w != nil || d.reader.memory.Bytes() > 0
	if holdsMemory || d.parser.Skipping() || expected <= 2*freeBatchBytes {
		return d.batchMemory.Bytes()
	}
	return expected
}

// needsTurn reports whether the next batch begins a turn that must reserve its memory.
func (d *driver) needsTurn() bool {
	// A command that is being discarded would otherwise queue for each of its reads.
	if !d.link.turn.Needed() || d.w != nil || d.parser.Skipping() {
		return false
	}
	// Few connections can hold much input or its oversize lane, and those that have turns may wait for that.
	holdsInput := d.reader.memory.Bytes() >= largeInputBytes || d.reader.memory.IsOversize()
	// During CLIENT PAUSE, paused clients may have all turns, and the command that ends it must not wait for them.
	return !holdsInput && !d.gate.hasPause()
}

// expectsBriefTurn reports whether the input is like that of a client which needs little memory and time.
func (d *driver) expectsBriefTurn() bool {
	if d.wasLarge || d.parser.PendingBytes() > briefInputBytes {
		return false
	}
	args, _ := d.parser.Declared()
	if args > 0 { // the rest of a command cannot be examined
		return true
	}
	queues, _ := d.collector.find(maxBatchCommands, mayQueue)
	return !queues
}

// mayQueue reports whether a command may wait behind others of its kind for a minute, however short it is.
func mayQueue(s *command.Spec) bool { return s.Group == command.GroupSearch || s.Name == "keys" }

// tryReserveMemory is [driver.awaitMemory] without waiting. It returns false if that is necessary.
func (d *driver) tryReserveMemory() bool {
	if d.needsTurn() && !d.link.turn.TryBegin(d.expectsBriefTurn()) {
		return false
	}
	return d.batchMemory.TryResize(d.expectedBatchBytes())
}

// awaitMemory leaves the input unparsed until there is memory for it. For a long pipeline that takes much less than
// running it in short batches. Those are used if the queue stands still, as behind clients that read no replies.
// It returns false if the client has given up while it waited for its turn: it may have sent its writes elsewhere.
func (d *driver) awaitMemory() (connected bool) {
	if d.needsTurn() {
		isBrief := d.expectsBriefTurn()
		hasBegun := d.link.turn.TryBegin(isBrief)
		if !hasBegun { // most connections of the node may be in this queue
			d.parser.ShrinkBuffer(0)
			d.link.turn.Begin(d.server.ctx, isBrief)
		}
		if d.link.mayHaveGone(d.server.config.Now()) && d.mayHaveWrites() {
			d.reader.closeAtLimit(errGoneBeforeTurn) // for a client that has closed only its sending side
			return false
		}
	}
	_ = d.batchMemory.Resize(d.server.ctx, d.expectedBatchBytes(), batchPatience)
	return true
}

// mayHaveWrites reports whether the input, in the parser or the socket, may have a command that writes.
func (d *driver) mayHaveWrites() bool {
	args, _ := d.parser.Declared()
	isWithinRequest := args > 0 || d.transaction.open
	if isWithinRequest || d.link.transport.HasInput() {
		return true
	}
	found, pending := d.collector.findWrite(maxBatchCommands)
	return found || pending
}

// collect performs [sequencer.Collect].
func (d *driver) collect() {
	if d.w == nil {
		d.w = takeWorkspace(d.output, &d.batchMemory, d.wasLarge)
	} else {
		d.w.clear()
		d.output.release()
		d.reader.releaseAnswered() // now, because the replies to the next batch may wait for the client
	}
	w := d.w
	// After a turn of reads the next is likely to be like it, so its arguments go into reusable memory.
	if d.readAtOnce {
		d.readAtOnce = false
		d.parser.Lend(w.lendArena())
		defer d.parser.Lend(nil)
	}
	d.sequencer.Collected(d.collector.collect(w))
	onlyReads := !w.writes && d.sequencer.StartsWholeTurn()
	d.gate.candidate = candidate{calls: w.calls, writes: w.writes, passesSuspension: onlyReads, reportsClose: true}
}

// start performs [sequencer.Start], and waits for the replies.
func (d *driver) start() {
	prepared := d.prepareHandover()
	if !prepared {
		d.readAtOnce = false
		d.dispatcher.run(d.w)
		d.dispatcher.complete(d.w)
		return
	}
	handedOver := d.handOver(onOwnGoroutine)
	if handedOver {
		d.reclaim()
	}
}

// encode performs [sequencer.Encode]. If commands run next, it makes them the gate's candidate.
func (d *driver) encode() {
	w := d.w
	stop := d.encoder.encode(w)
	var p sequencer.Progress
	switch stop {
	case sequencer.AtDueOutput:
	case sequencer.AtPostponedCall:
		p.Postponed, p.MayHaveGone = w.nextPostponed(), d.mayHaveGone()
		rest := w.unanswered()
		d.gate.candidate = candidate{calls: rest, writes: router.AnyWrites(rest), reportsClose: true}
	case sequencer.AtEnd:
		if w.malformed != nil {
			d.responder.rejectMalformed(w)
		}
		p = d.progress()
		if w.control != nil {
			d.prepareControl(&p)
		}
	}
	d.sequencer.Encoded(stop, p)
}

// prepareControl makes the batch's control command the gate's candidate, and adds to p what must precede it.
func (d *driver) prepareControl(p *sequencer.Progress) {
	spec, shared := d.w.control, d.output.shared
	p.ControlNeedsSync = shared != nil && needsConfirmation(d.w, d.transaction, shared)
	delaysReplies := spec.Group == command.GroupSearch && d.repliesPrecedeSearch()
	p.OutputDue = p.OutputDue || delaysReplies || d.push.MustPrecede(spec)
	d.gate.candidate = candidate{
		// EXEC and data commands ask for admission again, once it is known whether they write.
		writes:      handlers[spec] != nil && d.transaction.hasEffectNow(spec),
		passesPause: spec.Flags.Has(command.SpecWhilePaused), reportsClose: true,
	}
}

// searchReplyDelay is how long replies may wait for the searches that follow them. One write for each reply would cost
// a pipeline of quick searches a third of its speed.
const searchReplyDelay = 5 * time.Millisecond

// repliesPrecedeSearch reports whether the replies so far must be sent before a search begins, which may queue for
// long. They stay if sending them would take a sync.
func (d *driver) repliesPrecedeSearch() bool {
	if d.w.writer.Len() == 0 || d.output.shared.effects() > 0 {
		return false
	}
	now := d.stats.meter.Started() // the end of the last command
	isCrowded := d.link.turn.Needed()
	if !isCrowded && now.Sub(d.gatheringSince) < searchReplyDelay {
		return false
	}
	d.gatheringSince = now
	return true
}

// progress describes the connection after commands were answered.
func (d *driver) progress() sequencer.Progress {
	if d.link.dismissed() && d.link.outOfTime(d.server.config.StopGrace) {
		d.sequencer.End()
	}
	p := sequencer.Progress{OutputDue: d.output.isDue(d.w.writer), MayHaveGone: d.mayHaveGone()}
	// The completion of a usual turn must not touch the parser. Its batch is the last one.
	collectsNext := !d.sequencer.InLastBatch() && d.w.control == nil
	if collectsNext {
		p.InputLeft = d.parser.Pending()
	}
	return p
}

func (d *driver) mayHaveGone() bool {
	return d.link.mayHaveGone(d.stats.meter.Started()) // the end of the last command, which saves reading the clock
}

// probe performs [sequencer.Probe].
func (d *driver) probe() {
	d.link.transport.Sleep(resetWait, nil)
	d.stats.recordInput() // the commands are fresh again if the client still reads
	d.sequencer.Probed(d.link.repliesLost || d.link.transport.WasReset())
}

// inspectWithoutInput performs [sequencer.Inspect] in the usual case, in which the end of the turn does not depend on
// further input. Otherwise it does nothing, and returns false.
func (d *driver) inspectWithoutInput() (done bool) {
	if d.sequencer.MayLinger() || d.link.dismissed() {
		return false
	}
	d.sequencer.Inspected(sequencer.Input{})
	return true
}

// inspect performs [sequencer.Inspect].
func (d *driver) inspect() {
	done := d.inspectWithoutInput()
	if done {
		return
	}
	partial := d.parser.Pending()
	d.sequencer.Inspected(sequencer.Input{
		Now: d.server.config.Now(), More: partial || d.link.transport.HasInput(), Partial: partial,
		Unsent:        d.w.writer.Len()+len(d.output.withheld) > 0,
		InTransaction: d.transaction.open || d.transaction.watched != nil,
		Dismissed:     d.link.dismissed(), Overdue: d.link.overdue(),
	})
}
