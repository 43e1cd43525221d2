package node

import (
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/machine"
)

// inlineRunner lets the log writer of a small node continue with what its sync has made possible: the core's pass that
// applies the entries, the delivery of their replies, and the pass that evaluates the next commit group.
//
// Each of these steps waits for the one before, so another goroutine would gain no parallelism. But waking it wakes a
// second thread too, which mostly finds no work. The log writer hands a step to its usual goroutine whenever a batch
// waits to be written, so a sync still overlaps with other work, and the core's goroutine still runs during a sync.
type inlineRunner struct {
	core    *coreLoop
	log     *logWriter
	replies *replyLoop

	// answers is set, under core.owner, while the log writer runs a pass whose replies it may deliver itself.
	answers bool
	spare   []*submission
}

// newInlineRunner returns nil unless the node has one of each: a log writer that served several cores, or many
// connections, would keep the others waiting.
func newInlineRunner(cores []*coreLoop, logs []*logWriter, replies []*replyLoop) *inlineRunner {
	if len(cores) != 1 || len(logs) != 1 || len(replies) != 1 {
		return nil
	}
	return &inlineRunner{core: cores[0], log: logs[0], replies: replies[0]}
}

// synced runs on the log writer's goroutine after a sync, and does the work that the sync has unblocked, which saves
// waking two other goroutines. It runs the core's pass for the durable event, delivers the replies, and runs another
// pass for the writes that were deferred meanwhile.
func (r *inlineRunner) synced(durable machine.Event) {
	if !r.core.add(durable) {
		return
	}
	// The log writer continues only while no batch waits, since that batch's sync would be delayed. Each path from here
	// must call unclaim: the pass may have claimed the reply loop, which then sleeps although replies are queued.
	if !r.tryPass(true) || r.log.hasBatches() {
		r.replies.unclaim()
		return
	}
	r.spare = r.replies.deliver(r.spare)
	if r.replies.unclaim(); r.core.release(clock.BootByNow()) {
		r.tryPass(false)
	}
}

// tryPass runs a pass of the core on the log writer's goroutine, and reports whether it did. If a log batch waits to be
// written, or the core is in a pass or has stopped, it wakes the core's own goroutine instead. answers says that the
// caller will deliver the pass's replies itself, so the reply loop need not be woken.
func (r *inlineRunner) tryPass(answers bool) (ran bool) {
	if !r.log.hasBatches() && r.core.owner.TryLock() {
		r.answers = answers
		ran = r.core.pass()
		r.answers = false
		r.core.owner.Unlock()
	}
	if !ran {
		r.core.Wake() // also so that it reports a failure
	}
	return ran
}

// beforeAnswers is called at the end of each pass, before its replies are queued. If the log writer will deliver them,
// it keeps the reply loop asleep. Doing so only now lets replies from other nodes go out during a long pass.
func (r *inlineRunner) beforeAnswers() {
	if r != nil && r.answers {
		r.replies.claim()
	}
}
