package node

import (
	"context"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/replica"
)

// maxCounts limits how many requests that count keys run at a time, so that CPUs stay free for others.
const maxCounts = 2

// counting limits the requests that count keys, reading those that read many elements, and copying those that
// only take much memory, such as the GET of a large value. They are separate, so that none waits for a slower kind.
var (
	counting, reading = semaphore.NewWeighted(maxCounts), semaphore.NewWeighted(maxCounts)
	copying           = semaphore.NewWeighted(1)
	// estimating limits the counts that read few records, for INFO and RANDOMKEY.
	estimating = semaphore.NewWeighted(maxCounts)
	// gathering limits the reads of many single values. A very large one holds memory on all nodes while it is queued.
	gathering = semaphore.NewWeighted(maxCounts)
)

// longQueueWait is how long a long read may be queued before the node checks whether its client has disconnected, and
// perhaps retried. The check is not made earlier, because a client that has closed only its sending side also counts as
// disconnected, and should get its answer.
const longQueueWait = 500 * time.Millisecond

// snapshotWait is how long a queued read keeps its snapshot, which holds memtables in memory after their flush.
const snapshotWait = 100 * time.Millisecond

// copyWait is how long a [replica.LongRead.Fast] read is queued before it gets errNoTurn. That tells its router that
// the shard is alive, so the router retries it for as long as other long reads may wait.
const copyWait = time.Second

// congestionPoll is about the time in which a reply of some MB moves to the spool.
const congestionPoll = 5 * time.Millisecond

var errNoTurn = katakv.Exhaustedf("too many large reads are queued on this node: retry")

// RunLongRead implements [reactor.Core]. It executes a read that would take too much time or memory on the core, such
// as KEYS or the read of a large collection, on a new goroutine once it has its turn. Searches have their own path.
func (l *coreLoop) RunLongRead(c *replica.LongRead) {
	if c.Request().Searches() {
		l.node.answerSearch(c)
		return
	}
	n, asked, limiter := l.node, clock.BootByNow(), reading
	if c.Estimates() {
		limiter = estimating
	} else if !c.Reads() {
		limiter = counting
	} else if c.Fast() {
		limiter = copying
	} else if c.AllFast() {
		limiter = gathering
	}
	started := n.group.Start(func() {
		if !awaitTurn(n.ctx, limiter, c) {
			n.coreAnswered([]replica.Completion{{Request: c.Request(), Err: errNoTurn}})
			return
		}
		defer limiter.Release(1)
		for c.Reads() && n.Spool.Congested() {
			<-clock.After(congestionPoll)
		}
		l.answerLongRead(c, asked)
		// The turn lasts while the send queues to other nodes are full, since another answer would only take memory.
		if c.Reads() {
			n.awaitUnclogged(nil)
		}
	})
	if !started { // the node stops
		l.answerLongRead(c, asked)
	}
}

// awaitUnclogged waits while large answers do not fit into the send queues, or until gone, which may be nil, is true.
func (n *Node) awaitUnclogged(gone func() bool) {
	for n.ctx.Err() == nil && n.reactor.Clogged() && (gone == nil || !gone()) {
		<-clock.After(reactor.RouterInterval)
	}
}

// awaitTurn acquires limiter, and suspends the read if that takes long or fails.
func awaitTurn(ctx context.Context, limiter *semaphore.Weighted, c *replica.LongRead) bool {
	within := func(wait time.Duration) bool {
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		return limiter.Acquire(ctx, 1) == nil
	}
	// A count cannot be resumed, because its snapshot belongs to the key counts that it shares with the shard.
	if c.Reads() && within(snapshotWait) || !c.Reads() && limiter.Acquire(ctx, 1) == nil {
		return true
	}
	if c.Suspend(); c.Fast() {
		return within(copyWait)
	}
	return limiter.Acquire(ctx, 1) == nil
}

// answerLongRead executes a read that was queued at the time asked, unless its client no longer waits.
func (l *coreLoop) answerLongRead(c *replica.LongRead, asked time.Duration) {
	n := l.node
	abandoned := func(after time.Duration) bool {
		return clock.BootByNow()-asked > after && !n.reactor.Awaited(c.Request())
	}
	if abandoned(longQueueWait) {
		n.coreAnswered([]replica.Completion{c.Drop()})
		return
	}
	if c.Suspended() && !l.resume(c) {
		l.Submit([]*replica.Request{c.Request()})
		return
	}
	spooler := n.Spool.NewWriter()
	credit := n.Memory.LongReads.NewCredit(n.ctx)
	defer credit.Repay()
	c.Scripts, c.Spooler, c.Lender = n.Supervisor, spooler, credit
	// No limit ends the scan of a collection, so it must stop once the router has given up.
	done := c.Answer(func() bool { return n.ctx.Err() == nil && (!c.Reads() || !abandoned(n.cfg.RequestTimeout)) })
	if credit.Denied() {
		done = replica.Completion{Request: c.Request(), Err: errNoTurn}
	}
	spooler.Close(done.Err == nil && !c.NeedsLeader())
	// The read has met a key that is locked or may have expired. The core must evaluate it like a write.
	if c.NeedsLeader() {
		l.Submit([]*replica.Request{done.Request})
		return
	}
	n.coreAnswered([]replica.Completion{done})
}

// resume gives a suspended read a new snapshot, between two passes of the core.
func (l *coreLoop) resume(c *replica.LongRead) bool {
	l.owner.Lock()
	defer l.owner.Unlock()
	return !l.stopped && l.core.ResumeLongRead(c)
}
