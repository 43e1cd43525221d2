package server

import (
	"sync/atomic"

	"github.com/katakv/katakv/internal/api/server/sequencer"
	"github.com/katakv/katakv/internal/base/panics"
)

// Three kinds of goroutines run the driver, one at a time. Each performs the effects that it can, and leaves the others
// to the connection's own goroutine, which can perform all. The sequencer does not know which one runs.
//
//	runner           what it is                          may block   may use the parser
//	inReceive        the socket's callback               no          yes
//	inCompletion     whoever completes a started batch   no          unless the own goroutine reads meanwhile
//	onOwnGoroutine   the connection's own goroutine      yes         yes
//
// A read is usually answered inReceive. A write is started there, and the own goroutine goes back to reading the
// socket. A reply loop of the node later answers the write inCompletion, with those of other connections from the same
// log entry. So neither wakes a goroutine.
//
// The connection changes hands only when the batch of a usual turn starts, see [driver.prepareHandover]:
//
//	state      owner of the connection   next state
//	returned   the own goroutine         starting, before it calls Backend.StartBatch
//	starting   the own goroutine         returned, if the batch completes at once; otherwise running
//	running    the batch's completion    returned, when that ends; awaited, if the own goroutine parks before
//	awaited    the batch's completion    returned, when that ends and unparks the own goroutine
//
// Without the connection, the own goroutine may read the socket into the parser, but parses nothing.

// runner is the kind of goroutine that runs the driver.
type runner uint8

const (
	onOwnGoroutine runner = iota
	inReceive
	inCompletion
)

// The states of a handover.
const (
	returned uint32 = iota
	starting
	running
	awaited
)

// handover passes a connection to a running batch, and back. Only the own goroutine writes the fields besides state.
type handover struct {
	state atomic.Uint32
	// done is [driver.completed] as a function value, so that a batch allocates none.
	done func()
	// execute, unless nil, is what the own goroutine must call for the batch to run.
	execute func()
	// readsMeanwhile is set if the own goroutine reads the socket while the batch runs.
	readsMeanwhile bool
}

func (h *handover) isRunning() bool { return h.state.Load() != returned }

// tryPerform is [driver.perform] for a runner that must not block. It covers the effects of a usual turn. It returns
// false if the runner must stop: it has left the effect to the own goroutine, or has handed the connection over.
func (d *driver) tryPerform(effect sequencer.Effect, r runner) (continues bool) {
	switch {
	case effect == sequencer.Collect && r == inReceive: // a completion only finishes its own batch
		reserved := d.tryReserveMemory()
		if !reserved {
			return false
		}
		d.collect()
	case effect == sequencer.CheckPushes:
		d.obligations.meet(effect, d.w)
	case effect == sequencer.Admit && !d.gate.hasPause():
		d.sequencer.Admitted(d.gate.admit())
	case effect == sequencer.Start && r == inReceive:
		return d.tryStart()
	case effect == sequencer.Reserve:
		return d.tryReserve()
	case effect == sequencer.Encode && !d.encoder.mayBlock(d.w):
		d.encode()
	case effect == sequencer.Inspect && d.mayUseParser(r):
		d.inspect()
	case effect == sequencer.Inspect:
		return d.inspectWithoutInput()
	case effect == sequencer.Write && !d.sequencer.Ending(): // [obligations.write] must make the last write
		return d.tryWrite()
	default:
		return false
	}
	return true
}

func (d *driver) mayUseParser(r runner) bool { return r == inReceive || !d.handover.readsMeanwhile }

// tryStart returns true if the batch of a usual turn has completed at once.
func (d *driver) tryStart() (continues bool) {
	prepared := d.prepareHandover()
	if !prepared {
		return false
	}
	handedOver := d.handOver(inReceive)
	return !handedOver
}

func (d *driver) tryReserve() (done bool) {
	done = d.dispatcher.tryReserve(d.w)
	if done {
		d.sequencer.Reserved(sequencer.Covered)
	}
	return done
}

// tryWrite returns false if the socket has not taken all replies. The own goroutine then sends the rest.
func (d *driver) tryWrite() (done bool) {
	d.replied = d.replied || d.w.writer.Len() > 0
	done = d.output.writeNow(d.w.writer)
	if done {
		d.sequencer.Written(true)
	}
	return done
}

// prepareHandover prepares the calls for [driver.handOver], and returns true, if the turn is a usual one: a single
// group of data commands, whose completion can send the replies. That must hold on a stalled disk too: the own
// goroutine may then be stuck in a lone write, and the completion sends the timeout.
func (d *driver) prepareHandover() bool {
	onlyCalls := d.sequencer.StartsWholeTurn() && !d.parser.Pending() && !d.encoder.mayBlock(d.w)
	repliesLeaveAtOnce := d.output.mayWriteNow() && !d.output.replies.budget.Exceeded()
	if !onlyCalls || !repliesLeaveAtOnce || d.link.dismissed() {
		return false
	}
	return d.dispatcher.prepareAll(d.w)
}

// handOver starts the prepared calls. It returns true if the connection now belongs to their completion. Otherwise they
// have completed already, and the caller keeps the connection.
func (d *driver) handOver(r runner) (handedOver bool) {
	h := &d.handover
	d.readAtOnce = false
	d.sequencer.Started()
	h.state.Store(starting)
	execute := d.server.config.Backend.StartBatch(d.server.ctx, &d.w.running, h.done)
	if h.isRunning() {
		// These fields must be set before the state changes, because the completion may read them right after that.
		h.execute = execute
		h.readsMeanwhile = r == inReceive && execute == nil && !d.reader.hasLargeBuffer()
		handedOver = h.state.CompareAndSwap(starting, running)
		if handedOver {
			return true
		}
		h.readsMeanwhile = false // another goroutine has completed them just now
	} else {
		d.readAtOnce = !d.w.writes // reads that are complete by now have run on this goroutine: see [Backend]
	}
	d.completeHandedOver()
	return false
}

// completeHandedOver is [dispatcher.complete] for calls that [driver.handOver] has started.
func (d *driver) completeHandedOver() {
	if !d.readAtOnce { // scripts are never answered at once
		d.dispatcher.submitter.ReportDenials(d.w.running.Calls)
	}
	d.dispatcher.complete(d.w)
}

// completed is called once the running calls have their replies. It may run on a goroutine that serves many
// connections.
func (d *driver) completed() {
	h := &d.handover
	atOnce := h.state.CompareAndSwap(starting, returned)
	if atOnce {
		return
	}
	finished := false
	defer func() { d.handBack(finished) }() // last, and even after a panic
	defer panics.Recover("Redis connection", d.sequencer.Abort)
	d.completeHandedOver()
	finished = d.advance(inCompletion)
}

// handBack returns the connection to its own goroutine. Unless the turn is finished, that must stop reading.
func (d *driver) handBack(finished bool) {
	if !finished && d.handover.readsMeanwhile {
		d.link.interruptRead()
	}
	previous := d.handover.state.Swap(returned)
	if previous == awaited {
		d.link.transport.Unpark()
	}
}

// reclaim waits until the connection belongs to its own goroutine. It executes the running batch if that is its job.
func (d *driver) reclaim() {
	h := &d.handover
	if execute := h.execute; execute != nil {
		h.execute = nil
		execute()
	}
	mustPark := h.state.CompareAndSwap(running, awaited)
	if mustPark {
		d.link.transport.Park()
	}
}
