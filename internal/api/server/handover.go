package server

import (
	"sync/atomic"

	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/router"
)

// Three kinds of goroutines run the driver, one at a time. Each performs the effects that it can, and leaves the others
// to the connection's own goroutine, which can perform all. The session does not know which one runs.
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
// The connection changes hands only when the batch of a [driver.isUsualTurn] starts:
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

// isUsualTurn reports whether the turn is one batch of data commands, whose completion can send the replies. Only such
// a batch is handed over. That must hold on a stalled disk too: the own goroutine may then be stuck in a lone write,
// and the completion sends the timeout.
func (d *driver) isUsualTurn() bool {
	onlyCalls := d.session.HasOneBatch() && !d.parser.Pending() && !encoder{d.conn}.mayBlock()
	return onlyCalls && d.mayWriteNow() && !d.dismissed() && !d.replies.budget.exceeded.Load()
}

// handOver starts the batch of a usual turn. It returns true if the batch has completed, and the runner may continue.
func (d *driver) handOver(batch *router.Batch, r runner) bool {
	h := &d.handover
	h.state.Store(starting)
	execute := d.server.config.Backend.StartBatch(d.server.ctx, batch, h.done)
	if h.isRunning() {
		h.execute = execute
		h.readsMeanwhile = r == inReceive && execute == nil && !d.hasLargeBuffer()
		handedOver := h.state.CompareAndSwap(starting, running)
		if handedOver && r == onOwnGoroutine {
			d.reclaim() // it has nothing else to do
			return true
		}
		if handedOver {
			return false
		}
		h.readsMeanwhile = false // it has completed just now
	} else {
		d.readAtOnce = !d.w.writes
	}
	if !d.readAtOnce { // scripts are never answered at once
		d.caller.ReportDenials(d.w.running.Calls)
	}
	d.complete()
	return true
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
	defer panics.Recover("Redis connection", d.session.Abort)
	d.caller.ReportDenials(d.w.running.Calls)
	d.complete()
	finished = d.advance(inCompletion)
}

// handBack returns the connection to its own goroutine. Unless the turn is finished, that must stop reading.
func (d *driver) handBack(finished bool) {
	if !finished && d.handover.readsMeanwhile {
		d.hasReadDeadline = true
		d.net.wake()
	}
	previous := d.handover.state.Swap(returned)
	if previous == awaited {
		d.transport.Unpark()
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
		d.transport.Park()
	}
}
