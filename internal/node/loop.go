package node

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/machine"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// yields is how often a loop lets other goroutines run before it takes the events from its inbox. So connections that
// are about to submit requests can do so, and one pass handles them all. Measured, that gives a third more throughput.
const yields = 2

// coreLoop runs one core. It implements [machine.Core]; of those methods only Put may block.
type coreLoop struct {
	*inbox
	node  *Node
	index int
	logs  coreLogs
	// inline is nil unless the log writer continues with this core's work after a sync.
	inline *inlineRunner

	// owner is held during a pass, by run or by inline.
	owner sync.Mutex
	core  *core.Core
	spare []machine.Event
	// stopped is set once no pass may run any more, and failure if the node must stop because of that.
	stopped bool
	failure error

	// queued has how long the first event of each pass had waited, and passes how long the passes took.
	queued, passes latencies
	// busyUntil is the end, by [clock.Boot], of the grace period after the core has last reported large work.
	busyUntil atomic.Int64
}

// markBusy is [core.Config.Busy]. It starts a grace period in which a slow pass does not count as a hung core.
func (l *coreLoop) markBusy() { l.busyUntil.Store(int64(clock.BootByNow() + replica.BusyGrace)) }

// Busy reports whether the core has recently reported large work.
func (l *coreLoop) Busy() bool { return clock.BootByNow() < time.Duration(l.busyUntil.Load()) }

// run handles events until stop is closed. It returns nil then, or earlier the reason why the node must stop.
func (l *coreLoop) run(stop <-chan struct{}) error {
	for running := true; running; {
		select {
		case <-stop:
			running = false
		case <-l.wake:
			for range yields {
				runtime.Gosched()
			}
		}
		// A core has no locks of its own. owner keeps this goroutine and the log writer (see [inlineRunner]) from
		// running passes at the same time.
		l.owner.Lock()
		l.stopped = l.stopped || !running
		running = l.pass()
		l.owner.Unlock()
	}
	return l.failure
}

// pass gives the core all events that wait. It returns false if the core has stopped. The caller holds owner.
func (l *coreLoop) pass() (running bool) {
	if l.stopped {
		return false
	}
	defer func() {
		if cause := recover(); cause != nil {
			l.stopped, l.failure = true, l.node.explainPanic(cause)
		}
	}()
	var since time.Duration
	l.spare, since = l.take(l.spare)
	began := clock.BootByNow()
	if len(l.spare) > 0 {
		l.queued.record(1, began-since)
	}
	if err := l.node.machine.RunPass(l, l.core, l.spare); err != nil {
		l.stopped, l.failure = true, err
		return false
	}
	ended := clock.BootByNow()
	l.passes.record(1, ended-began)
	// The commit group has no timer. This pass may have handled the sync that the group waited for: without this check,
	// its writes would wait for the next tick.
	l.releaseDue(ended)
	return true
}

// Submit queues requests.
func (l *coreLoop) Submit(requests []*replica.Request) {
	if !l.putRequests(requests) {
		l.node.rejectStopped(requests)
	}
}

// PutLater puts an event after a time.
func (l *coreLoop) PutLater(after time.Duration, e machine.Event) {
	l.node.group.Start(func() {
		if clock.Sleep(l.node.ctx, after) == nil {
			l.Put(e)
		}
	})
}

// Passed counts, logs and publishes what a pass has produced.
func (l *coreLoop) Passed(fx core.Effects) {
	for _, r := range fx.Reconfigured {
		l.node.logMembers(r)
	}
	for i := range fx.Verdicts {
		l.node.auditor.reportVerdict(&fx.Verdicts[i])
	}
	l.node.Backups.KeepPins(fx.Pins)
	l.node.publishKeyEvents(fx.Events)
	l.node.expired.Add(int64(fx.Expired))
	l.node.Invalidations.Send(fx.Written)
	l.node.limited.record(fx.Sizes)
	l.node.accessStats.track(fx.Sizes)
	l.node.survey.completed(fx.Completions)
	l.inline.beforeAnswers()
}

// Write gives a batch to the log writer.
func (l *coreLoop) Write(batch *raftlog.Batch, seq uint64) {
	l.recordWritten(seq)
	l.logs.put(l.index, batch, seq)
}

// Stalled reports whether the log writer's disk makes no progress.
func (l *coreLoop) Stalled(limit time.Duration) bool { return l.logs.stalled(limit) }

// Stream sends a snapshot in its own goroutine.
func (l *coreLoop) Stream(s core.SnapshotSend) { l.node.sender.Start(l, s) }

// Audit computes a checksum in its own goroutine.
func (l *coreLoop) Audit(a *replica.Audit) { l.node.auditor.start(l, *a) }

// Do carries out work in its own goroutine.
func (l *coreLoop) Do(w *machine.Work) {
	l.node.group.Start(func() {
		if err := w.Run(l.node.backend.Load().engine); err != nil {
			l.node.Fail(err)
			return
		}
		l.node.machine.Finished(l, w)
	})
}

// maxCounts limits how many requests that count keys run at a time, so that processors stay free for others.
const maxCounts = 2

// counting limits the requests that count keys, and reading those that read many keys. They are separate, so that reads
// need not wait for counts, which take longer.
var counting, reading = semaphore.NewWeighted(maxCounts), semaphore.NewWeighted(maxCounts)

// longQueueWait is how long a long read may be queued before the node checks whether its client has gone, and may have
// asked again. Before that a client that has closed only its sending side, which counts as gone, gets its answer.
const longQueueWait = 500 * time.Millisecond

// RunLongRead answers a long read in a goroutine of its own, once fewer than maxCounts of its kind run. If nobody waits
// for the answer by then, the read is dropped.
func (l *coreLoop) RunLongRead(c *replica.LongRead) {
	if c.Request().Searches() {
		l.node.answerSearch(c)
		return
	}
	n, asked := l.node, clock.BootByNow()
	goOn := func() bool { return n.ctx.Err() == nil }
	answer := func() {
		if clock.BootByNow()-asked > longQueueWait && !n.machine.Awaited(c.Request()) {
			n.coreAnswered([]replica.Completion{c.Drop()})
			return
		}
		done := c.Answer(goOn)
		if c.NeedsLeader() {
			l.Submit([]*replica.Request{done.Request})
			return
		}
		n.coreAnswered([]replica.Completion{done})
	}
	limiter := counting
	if c.Reads() {
		limiter = reading
	}
	started := n.group.Start(func() {
		if limiter.Acquire(n.ctx, 1) == nil {
			defer limiter.Release(1)
		}
		answer()
		for c.Reads() && goOn() && n.machine.Clogged() { // another answer now would only take memory
			<-clock.After(machine.RouterInterval)
		}
	})
	if !started { // the node stops
		answer()
	}
}

// answerSearch answers a search in a goroutine of its own.
func (n *Node) answerSearch(c *replica.LongRead) {
	gone := func() bool { return !n.machine.Awaited(c.Request()) }
	started := n.group.Start(func() {
		for n.ctx.Err() == nil && n.machine.Clogged() && !gone() { // the answer could not be sent yet
			<-clock.After(machine.RouterInterval)
		}
		n.coreAnswered([]replica.Completion{c.Search(func(op *command.Operation, latest int64) command.Reply {
			return n.Search.Answer(op, c.Request().Shard, latest, gone)
		})})
	})
	if !started {
		n.rejectStopped([]*replica.Request{c.Request()})
	}
}

// Measure counts what databases hold in a goroutine of its own, once fewer than maxCounts counts run.
func (l *coreLoop) Measure(m *kv.Measure) {
	n := l.node
	started := n.group.Start(func() {
		if counting.Acquire(n.ctx, 1) == nil {
			defer counting.Release(1)
		}
		measured, err := m.Run(func() bool { return n.ctx.Err() == nil })
		switch {
		case n.ctx.Err() != nil:
		case err != nil:
			n.Fail(fmt.Errorf("measure the database sizes of %v: %w", m.Shard, err))
		default:
			l.Put(machine.Event{Do: func(c *core.Core) error { c.Measured(measured); return nil }})
		}
	})
	if !started { // the node stops
		m.Drop()
	}
}

// coreAnswered gives answers to the router that a core has made outside of its passes.
func (n *Node) coreAnswered(completions []replica.Completion) {
	n.survey.completed(completions)
	n.machine.Answered(nil, completions)
}

// rejectStopped answers requests that arrived after their core had stopped, and were not executed.
func (n *Node) rejectStopped(requests []*replica.Request) {
	completions := make([]replica.Completion, len(requests))
	for i, r := range requests {
		completions[i] = replica.Completion{
			Request: r, Err: katakv.Errorf(katakv.CodeNotLeader, "this node is stopping: retry on another node"),
		}
	}
	n.coreAnswered(completions)
}

// publishKeyEvents publishes the keyspace events of shards that this node leads.
func (n *Node) publishKeyEvents(events []keyevent.Event) {
	if len(events) == 0 {
		return
	}
	wanted := n.Topology().Map.Settings.KeyspaceEvents
	for i := range events {
		events[i].Publish(wanted, func(channel, data []byte) { n.PubSub.Publish(channels.Channel, channel, data) })
	}
}

// explainPanic returns the error for the panic of a core with a ContradictionError: a replica has found proof that an
// old copy, here or on another node, has replaced data. Any other panic goes on.
func (n *Node) explainPanic(cause any) error {
	contradiction, ok := cause.(*replica.ContradictionError)
	if !ok {
		panic(cause)
	}
	if contradiction.Forgotten {
		return n.dir.Outdate(contradiction.Error(), true)
	}
	return fmt.Errorf("the other nodes have lost acknowledged writes that %s still has (%w): one of them was started "+
		"from an old copy of its data directory. Keep this directory: it may be the only copy of those writes, and "+
		"'katakv recover' can restore the cluster from it. To discard them, %s",
		n.dir.Path(), contradiction, katakv.RejoinAdvice)
}
