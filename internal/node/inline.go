package node

import (
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
)

// A write takes four steps. Each has a queue, and a goroutine that sleeps until the queue's [alarm] rings:
//
//	step      work                                         alarm
//	evaluate  a pass of the core makes a log batch         core.wake
//	append    the log writer writes and syncs the batch    log.wake
//	apply     a pass of the core applies it, and answers   core.wake
//	deliver   a reply loop sends the replies               replies.wake
//
// Each step waits for the one before, so its own goroutine gains no parallelism. But waking that wakes a second thread
// too, which mostly finds no work. So the goroutine that has finished one step runs the next one inline if it can.
//
// To take over a step, it holds the step's alarm before the work is queued, so that the ring wakes nobody. alarm.serve
// then runs the step and ends the hold. A lone write ([inlineRunner.write]) hands over like this:
//
//	while it          it holds
//	queues the write  core.wake
//	evaluates         core.wake; once the pass has its effects, also log.wake and replies.wake
//	delivers early    log.wake and replies.wake; this answers a write that needs no log entry
//	appends           log.wake
//	applies           once the pass has its effects, replies.wake
//	delivers          replies.wake
//
// The apply step needs no hold, because inbox.add queues its event without a ring. The log writer's goroutine takes
// over only the last two steps ([inlineRunner.synced]).
//
// Invariants:
//
//  1. Each hold ends with exactly one serve, on the same goroutine.
//  2. No work is stranded. A step that cannot run inline is left to its goroutine: serve or Wake wakes that.
//  3. A hold only saves a wake-up. The owner locks of the core and the log keep a step from running twice at once.
//  4. No pass or delivery begins inline while a log batch waits, because this goroutine may have to append it.

// inlineRunner runs the steps of writes on the caller's goroutine.
type inlineRunner struct {
	core    *coreLoop
	log     *logWriter
	replies *replyLoop
}

// runnerFor returns the runner for a shard's core. replies may be nil for [inlineRunner.evaluate].
func (m *backend) runnerFor(shard katakv.ShardID, replies *replyLoop) inlineRunner {
	return inlineRunner{core: m.loops[reactor.CoreOf(shard, len(m.loops))], log: m.writers[0], replies: replies}
}

// write runs all steps of a lone write, which start gives to the core. The core is free during the append, so a stalled
// disk blocks only the caller.
func (r inlineRunner) write(start func()) {
	defer panics.Fatal() // core and log belong to all clients
	evaluated := r.evaluate(start, heldAlarms{r.log.wake, r.replies.wake})
	if !evaluated {
		return
	}
	// This ends the hold on the reply loop. A write that has changed nothing has its reply already.
	r.replies.wake.serve(r.tryDeliver)
	// This ends the hold on the log writer. If that is busy, its goroutine appends the entry and finishes the write.
	durable := r.appendToLog()
	if durable {
		r.apply(r.tryDeliver)
	}
	r.core.node.releaseDeferredWrites() // as after any delivery
}

// synced runs on the log writer's goroutine, after a sync that no other core had a part in. It applies and answers the
// entries, and then evaluates the writes that the [commitGroup] has deferred meanwhile.
func (r inlineRunner) synced(durable reactor.Event) {
	queued := r.core.add(durable)
	if !queued { // the core has stopped
		return
	}
	r.log.leave(r.core.index)
	defer r.log.resume()

	hasDeferred := r.core.hasDeferredWrites()
	applied := r.apply(func() bool {
		// Deferred writes that do not wait for the delivery are about to need this goroutine for the log.
		logNeededSoon := hasDeferred && !r.core.delivering()
		if logNeededSoon {
			return false
		}
		return r.tryDeliver()
	})
	if !applied {
		return
	}

	// This core's writes are released first, and without a ring, so that they can be evaluated here.
	released := r.core.release(clock.BootByNow())
	r.core.node.releaseDeferredWrites() // those of other cores
	if released {
		r.passOrWake(heldAlarms{}) // no hold: the log writer finds the batch when this goroutine returns to it
	}
}

// evaluate runs the pass for the requests that start gives to the core. If it returns true, the caller holds the alarms
// in next, and must serve them. Otherwise the requests are left to the core's goroutine.
func (r inlineRunner) evaluate(start func(), next heldAlarms) (evaluated bool) {
	r.core.wake.hold()
	start()
	return r.core.wake.serve(func() bool { return r.tryPass(next) })
}

// appendToLog writes and syncs the queued log batches, and ends the caller's hold of log.wake. It reports whether it
// has made a batch of r.core durable. That core was not woken, so the caller must apply the batch.
func (r inlineRunner) appendToLog() (durable bool) {
	onDurable := func(core int, seq uint64) {
		if core == r.core.index {
			durable = r.core.add(reactor.Event{Durable: seq})
		} else {
			r.log.durable(core, seq) // wakes that core
		}
	}
	r.log.wake.serve(func() bool { return r.log.tryWrite(onDurable) })
	return durable
}

// apply runs the pass that follows a sync, and then tryDeliver for its replies. If that declines, the reply loop sends
// them. apply returns false if it has left the pass to the core's goroutine.
func (r inlineRunner) apply(tryDeliver func() bool) (applied bool) {
	applied = r.passOrWake(heldAlarms{r.replies.wake})
	if applied {
		r.replies.wake.serve(tryDeliver)
	}
	return applied
}

// tryDeliver sends the queued replies, unless a log batch waits.
func (r inlineRunner) tryDeliver() (delivered bool) {
	if r.log.hasBatches() {
		return false
	}
	r.replies.deliver()
	return true
}

// passOrWake is tryPass for events that were queued without a ring. If it runs no pass, it wakes the core.
func (r inlineRunner) passOrWake(next heldAlarms) (ran bool) {
	ran = r.tryPass(next)
	if !ran {
		r.core.Wake()
	}
	return ran
}

// tryPass runs a pass of the core, unless the core is in one, or a log batch waits. If it returns true, the caller
// holds the alarms in next, and must serve them.
func (r inlineRunner) tryPass(next heldAlarms) (ran bool) {
	if r.log.hasBatches() {
		return false
	}
	locked := r.core.owner.TryLock()
	if !locked {
		return false
	}
	defer r.core.owner.Unlock()

	r.core.next = next // [coreLoop.Passed] holds them
	running := r.core.pass()
	if !running {
		r.core.Wake()      // so that its goroutine reports the failure
		r.core.next.hold() // the pass may have ended before Passed, and the caller serves the alarms in any case
	}
	return true
}

// heldAlarms are the alarms of the steps after an inline pass; unused elements are nil. The pass holds them only when
// it has its effects. An earlier hold would delay the work of other cores and nodes during a long pass.
type heldAlarms [2]*alarm

// hold holds the alarms and forgets them, so that a second call does nothing.
func (h *heldAlarms) hold() {
	for _, a := range h {
		if a != nil {
			a.hold()
		}
	}
	*h = heldAlarms{}
}

// loneGap is how long a node must have had no submitted write before that of another client counts as lone. It is
// several times what a lone write takes, so the node then has CPU time to spare.
const loneGap = 500 * time.Microsecond

// loneWrites recognizes writes that nothing could share a pass and a sync with. An idle node is no proof of that: with
// few CPUs, other clients' commands may be waiting unread, and would each find the node idle in turn.
type loneWrites struct {
	running atomic.Int32 // writes between begin and end
	idleAt  atomic.Int64 // when running last fell to zero
	// previous is the last client that found the node idle. It belongs to whoever has raised running from zero.
	previous router.Client
}

// begin counts a submitted write until end, and reports whether it is lone. now is only called on an idle node.
func (l *loneWrites) begin(client router.Client, now func() time.Duration) (lone bool) {
	running := l.running.Add(1)
	if running > 1 {
		return false
	}
	sameClient := client == l.previous
	l.previous = client
	if sameClient { // no other client has found the node idle since its last write
		return true
	}
	idleFor := now() - time.Duration(l.idleAt.Load())
	return idleFor >= loneGap
}

// end must follow each begin, once the write is answered.
func (l *loneWrites) end(now time.Duration) {
	running := l.running.Add(-1)
	if running == 0 {
		l.idleAt.Store(int64(now))
	}
}
