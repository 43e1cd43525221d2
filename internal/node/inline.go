package node

import (
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/machine"
	"github.com/katakv/katakv/internal/node/router"
)

// inlineRunner runs the steps of writes on the caller's goroutine: a core's pass, the append to the log, the pass that
// applies the entries, and the delivery of their replies.
//
// Each step waits for the one before, so its own goroutine would gain no parallelism. But waking that wakes a second
// thread too, which mostly finds no work. A step that is already running elsewhere is left to its goroutine.
type inlineRunner struct {
	core    *coreLoop
	log     *logWriter
	replies *replyLoop
}

// runnerFor returns the runner for a shard's core. replies may be nil for [inlineRunner.evaluate].
func (m *backend) runnerFor(shard katakv.ShardID, replies *replyLoop) inlineRunner {
	return inlineRunner{core: m.loops[machine.CoreOf(shard, len(m.loops))], log: m.writers[0], replies: replies}
}

// synced runs on the log writer's goroutine, after a sync that no other core had a part in. It applies and answers the
// entries, and then evaluates the writes that were deferred meanwhile.
func (r inlineRunner) synced(durable machine.Event) {
	if !r.core.add(durable) {
		return
	}
	r.log.leave(r.core.index)
	defer r.log.resume()
	deferred := r.core.hasDeferredWrites()
	// Deferred writes that do not wait for the delivery are about to need the log.
	if !r.apply(func() bool { return (!deferred || r.core.delivering()) && r.deliver() }) {
		return
	}
	released := r.core.release(clock.BootByNow())
	r.core.node.releaseDeferredWrites() // those of other cores
	if released && !r.tryPass(heldAlarms{}) {
		r.core.Wake()
	}
}

// write runs all steps of a lone write, which start gives to the core. The core is free during the append, so a stalled
// disk blocks only the caller.
func (r inlineRunner) write(start func()) {
	defer panics.Fatal() // core and log belong to all clients
	if !r.evaluate(start, heldAlarms{r.log.wake, r.replies.wake}) {
		return
	}
	r.replies.wake.serve(r.deliver) // a write that has changed nothing is answered already
	durable := false
	r.log.wake.serve(func() bool {
		return r.log.tryWrite(func(core int, seq uint64) {
			if core == r.core.index {
				durable = r.core.add(machine.Event{Durable: seq})
			} else {
				r.log.durable(core, seq)
			}
		})
	})
	if durable {
		r.apply(r.deliver)
	}
	r.core.node.releaseDeferredWrites()
}

// evaluate runs the pass for the requests that start gives to the core, as tryPass does, or else wakes the core.
func (r inlineRunner) evaluate(start func(), next heldAlarms) bool {
	r.core.wake.hold()
	start()
	return r.core.wake.serve(func() bool { return r.tryPass(next) })
}

// apply runs the pass that follows a sync, and delivers its replies. It returns false if it has woken the core instead.
func (r inlineRunner) apply(deliver func() bool) bool {
	if !r.tryPass(heldAlarms{r.replies.wake}) {
		r.core.Wake()
		return false
	}
	r.replies.wake.serve(deliver)
	return true
}

// deliver sends the queued replies, unless that would delay a log batch.
func (r inlineRunner) deliver() bool {
	if r.log.hasBatches() {
		return false
	}
	r.replies.deliver()
	return true
}

// tryPass runs a pass of the core, unless it is in one, or a log batch waits. If it returns true, the caller holds the
// alarms of the next steps.
func (r inlineRunner) tryPass(next heldAlarms) bool {
	if r.log.hasBatches() || !r.core.owner.TryLock() {
		return false
	}
	defer r.core.owner.Unlock()
	if r.core.next = next; !r.core.pass() {
		r.core.Wake() // so that its goroutine reports the failure
		r.core.next.hold()
	}
	return true
}

// heldAlarms are those that an inline pass takes when it has its effects. Taking them earlier would hold back the work
// of other cores and nodes during a long pass.
type heldAlarms [2]*alarm

// hold takes the alarms, once.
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
	running atomic.Int32
	idleAt  atomic.Int64
	// previous is the last client that found the node idle. It belongs to whoever has raised running from zero.
	previous router.Client
}

// begin counts a submitted write until end, and reports whether it is lone. now is only called on an idle node.
func (l *loneWrites) begin(client router.Client, now func() time.Duration) (lone bool) {
	if l.running.Add(1) > 1 {
		return false
	}
	lone = client == l.previous || now()-time.Duration(l.idleAt.Load()) >= loneGap
	l.previous = client
	return lone
}

func (l *loneWrites) end(now time.Duration) {
	if l.running.Add(-1) == 0 {
		l.idleAt.Store(int64(now))
	}
}
