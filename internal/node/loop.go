package node

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/dbsize"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// yields is how often a loop lets other goroutines run before it takes the events from its inbox. So connections that
// are about to submit requests can do so, and one pass handles them all. Measured, that gives a third more throughput.
const yields = 2

// coreLoop runs one core. It implements [reactor.Core]; of those methods only Put may block.
type coreLoop struct {
	*inbox
	node  *Node
	index int
	logs  coreLogs

	// owner is held during a pass, by run or by an [inlineRunner].
	owner sync.Mutex
	core  *core.Core
	spare []reactor.Event
	next  heldAlarms
	held  heldLog
	// stopped is set once no pass may run any more, and failure if the node must stop because of that.
	stopped bool
	failure error

	// queued has how long the first event of each pass had waited, and passes how long the passes took.
	queued, passes latencies
	// busyUntil is the end, by [clock.Boot], of the grace period after the core has last reported large work.
	busyUntil atomic.Int64
}

// markBusy is [core.Config.Busy]. It starts a grace period in which a slow pass does not count as a hung core.
func (l *coreLoop) markBusy(grace time.Duration) {
	l.busyUntil.Store(max(l.busyUntil.Load(), int64(clock.BootByNow()+grace)))
}

// Busy reports whether the core has recently reported large work.
func (l *coreLoop) Busy() bool { return clock.BootByNow() < time.Duration(l.busyUntil.Load()) }

// run is a core's goroutine: it runs a pass whenever its inbox wakes it. Before each pass it yields the CPU, so that
// more requests arrive and share the pass. It returns nil once stop is closed, or earlier the error with which the node
// must stop.
func (l *coreLoop) run(stop <-chan struct{}) error {
	for running := true; running; {
		select {
		case <-stop:
			running = false
		case <-l.wake.woken:
			for range yields {
				runtime.Gosched()
			}
		}
		// A core has no locks of its own. owner keeps this goroutine and an [inlineRunner] from
		// running passes at the same time.
		l.owner.Lock()
		l.stopped = l.stopped || !running
		running = l.pass()
		l.owner.Unlock()
	}
	return l.failure
}

// pass runs one pass of the core over all events in its inbox, and records the queueing and processing times. It
// returns false if the core has stopped. An error, or a panic that reports lost data (see [Node.explainPanic]), stops
// the core and is kept in l.failure. The caller holds owner.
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
	if err := l.node.reactor.RunPass(l, l.core, l.spare); err != nil {
		l.stopped, l.failure = true, err
		return false
	}
	ended := clock.BootByNow()
	l.passes.record(1, ended-began)
	if usual := int64(ended + replica.BusyGrace); l.busyUntil.Load() > usual { // a very large entry is done
		l.busyUntil.Store(usual)
	}
	l.endPass(ended)
	return true
}

// Submit queues requests.
func (l *coreLoop) Submit(requests []*replica.Request) {
	if !l.putRequests(requests) {
		l.node.rejectStopped(requests)
	}
}

// PutLater puts an event after a time.
func (l *coreLoop) PutLater(after time.Duration, e reactor.Event) {
	l.node.group.Start(func() {
		if clock.Sleep(l.node.ctx, after) == nil {
			l.Put(e)
		}
	})
}

// Passed implements [reactor.Core]. It distributes a pass's side effects to the node's components: log messages,
// snapshots pinned for backups, keyspace events, cache invalidations and statistics. It runs before the pass's replies
// are sent, so a pinned snapshot is stored before its requester can ask for it.
func (l *coreLoop) Passed(fx core.Effects) {
	for _, r := range fx.Reconfigured {
		l.node.logMembers(r)
	}
	for _, known := range fx.Leaderships {
		if !known.Leads {
			l.node.sender.LeadershipLost(known.Shard)
		}
	}
	for i := range fx.Verdicts {
		l.node.auditor.reportVerdict(&fx.Verdicts[i])
	}
	l.node.Backups.KeepPins(fx.Pins)
	l.node.publishKeyEvents(fx.Events)
	l.node.expired.Add(int64(fx.Expired))
	l.node.Invalidations.Send(fx.Written)
	// These record the sizes of databases with a limit, the LRU and LFU tables for a later leader, and the shards'
	// load.
	l.node.limited.record(fx.Sizes)
	l.node.accessStats.track(fx.Sizes)
	l.node.survey.completed(fx.Completions)
	l.next.hold()
	if l.held.decide(l.spare, &fx); fx.Log == nil {
		l.writeHeld()
	}
}

// Write gives a batch to the log writer, unless the pass holds it back.
func (l *coreLoop) Write(batch *raftlog.Batch, seq uint64) {
	l.held.add(batch, seq)
	l.writeHeld()
}

func (l *coreLoop) writeHeld() {
	if batch, seq := l.held.release(); batch != nil {
		l.recordWritten(seq)
		l.logs.put(l.index, batch, seq)
	}
}

// Stalled reports whether the log writer's disk makes no progress.
func (l *coreLoop) Stalled(limit time.Duration) bool { return l.logs.stalled(limit) }

// Stream sends a snapshot in its own goroutine.
func (l *coreLoop) Stream(s core.SnapshotSend) { l.node.sender.Start(l, s) }

// Audit computes a checksum in its own goroutine.
func (l *coreLoop) Audit(a *replica.Audit) { l.node.auditor.start(l, *a) }

// Do implements [reactor.Core]. It runs disk work that would block the core on a new goroutine, such as installing a
// Raft snapshot or making a split durable, and reports the completion to the core. An error stops the node.
func (l *coreLoop) Do(w *reactor.Work) {
	l.node.group.Start(func() {
		if err := w.Run(l.node.backend.Load().engine); err != nil {
			l.node.Fail(err)
			return
		}
		l.node.reactor.Finished(l, w)
	})
}

// answerSearch runs a search on one shard's index on a new goroutine, outside the core, and passes the reply to the
// router. It first waits while the send queues to other nodes are full, since another large reply would only take
// memory.
func (n *Node) answerSearch(c *replica.LongRead) {
	gone := func() bool { return !n.reactor.Awaited(c.Request()) }
	started := n.group.Start(func() {
		n.awaitUnclogged(gone) // the answer could not be sent yet
		memory := n.Memory.LongReads.Reserve()
		defer memory.Release()
		n.coreAnswered([]replica.Completion{c.Search(func(op *command.Operation, latest int64) command.Reply {
			return n.Search.Answer(op, c.Request().Shard, latest, &memory, gone)
		})})
		if memory.Bytes() > 0 { // the answer may still wait for a send queue
			n.awaitUnclogged(nil)
		}
	})
	if !started {
		n.rejectStopped([]*replica.Request{c.Request()})
	}
}

// Measure implements [reactor.Core]. It scans a shard on a new goroutine to find the sizes of the databases that have a
// size limit, and passes the result to the core. It shares the limit of maxCounts with the requests that count keys. A
// read error stops the node.
func (l *coreLoop) Measure(m *dbsize.Measure) {
	n := l.node
	started := n.group.Start(func() {
		// Acquire fails only if the node is stopping. Run is called even then, to close its engine snapshot.
		if counting.Acquire(n.ctx, 1) == nil {
			defer counting.Release(1)
		}
		measured, err := m.Run(func() bool { return n.ctx.Err() == nil })
		switch {
		case n.ctx.Err() != nil:
		case err != nil:
			n.Fail(fmt.Errorf("measure the database sizes of %v: %w", m.Shard, err))
		default:
			l.Put(reactor.Event{Do: func(c *core.Core) error { c.Measured(measured); return nil }})
		}
	})
	if !started { // the node stops
		m.Drop()
	}
}

// coreAnswered passes replies to the router that were produced for a core outside of its passes.
func (n *Node) coreAnswered(completions []replica.Completion) {
	n.survey.completed(completions)
	n.reactor.Answered(nil, completions)
}

// rejectStopped fails requests that arrived after their core had stopped. They were not executed, so the error is "not
// leader", after which a retry on another node is safe.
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
	m := n.Topology().Map
	publish := func(channel, data []byte) { n.PubSub.PublishEvent(m.FeatureLevel, channel, data) }
	for i := range events {
		events[i].Publish(m.Settings.KeyspaceEvents, publish)
	}
}

// explainPanic converts a core's panic with a ContradictionError into an error for the operator, and re-raises any
// other panic. Such an error proves that some node was started from an old copy of its data directory. If this node has
// lost entries, its directory is marked as outdated. If the others have, this directory may hold the only copy of
// acknowledged writes, and is marked as diverged.
func (n *Node) explainPanic(cause any) error {
	contradiction, ok := cause.(*replica.ContradictionError)
	if !ok {
		panic(cause)
	}
	if contradiction.Forgotten {
		// true: the node has already exchanged messages with its peers from this old copy.
		return n.dir.MarkOldCopy(contradiction.Error(), true)
	}
	return n.dir.MarkDiverged(contradiction.Error())
}
