package node

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/blocking"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/node/peermemory"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
)

// maxReadingScripts limits how many scripts that only read run at a time, which bounds their memory. Scripts that
// write run one after the other on each core.
const maxReadingScripts = 8

// caller is the [router.Batch.Caller] of this node's batches.
type caller interface {
	// answered is called when the batch has its replies. It does not block.
	answered()
}

// waiter has what one call of Run needs: its batch, the means to read locally, and the channel on which it waits.
type waiter struct {
	ctx     context.Context
	batch   router.Batch
	reading *router.LocalRead
	loan    account.Loan
	share   inflightShare
	subkeys subkeyLoader
	keys    [][]byte      // memory for prefetch
	done    chan struct{} // receives one token when the batch has its replies
}

// waiters reuses waiters between calls. waitersMade counts those that were made: with the time, that seeds the random
// replies of each, so that they differ also after a restart.
var (
	waiters = sync.Pool{New: func() any {
		seed := uint64(clock.Wall().UnixNano()) + waitersMade.Add(1)
		return &waiter{reading: router.NewLocalRead(seed), done: make(chan struct{}, 1)}
	}}
	waitersMade atomic.Uint64
)

func (n *Node) newWaiter() *waiter {
	w, _ := waiters.Get().(*waiter)
	w.loan = n.Memory.Reads.NewLoan()
	return w
}

func (w *waiter) release() {
	w.loan.Repay()
	waiters.Put(w)
}

// answered implements [caller].
func (w *waiter) answered() { w.done <- struct{}{} }

// Gone reports whether the caller's context has ended. It implements [router.Client] for batches without a connection.
func (w *waiter) Gone() bool { return w.ctx.Err() != nil }

// Run executes a client's batch and fills in its replies. It returns when every call has one, which takes at most the
// request timeout after any delay for back pressure, except for blocking commands and long reads. When ctx ends, writes
// that still wait for capacity are dropped, and so are those that wait for a leader beyond [router.StaleTime]. The
// batch's session is used until Run returns. The caller must not change the operations afterwards either: one with an
// unknown outcome may still be in a queue.
func (n *Node) Run(ctx context.Context, batch router.Batch) { n.runBatch(ctx, &batch) }

// runBatch is [Node.Run] by reference. A batch is large, and each copy would stay on the stack of a waiting client.
func (n *Node) runBatch(ctx context.Context, batch *router.Batch) {
	if batch.Meta { // not client traffic
		n.execute(ctx, batch)
		return
	}
	audience := n.runClientBatch(ctx, batch)
	if len(audience) > 0 {
		n.PubSub.AwaitDelivery(ctx, audience)
	}
}

// runClientBatch is [Node.Run] without the wait for the messages of scripts, whose audience it returns.
func (n *Node) runClientBatch(ctx context.Context, batch *router.Batch) channels.Audience {
	begun := clock.Monotonic()
	scripted, reading, err := n.prepareScripts(ctx, batch)
	if err != nil { // a transaction must not be executed without one of its commands
		batch.Refuse(err)
		return nil
	}
	if !batch.Waits() {
		n.writePacer.wait(ctx, batch.Calls)
	}
	// A semaphore limits the read-only scripts that run at a time, because each may take much memory.
	if reading {
		n.readingScripts <- struct{}{}
		defer func() { <-n.readingScripts }()
	}
	if n.fence.Needed(batch) {
		n.fence.Run(ctx, batch, n.dispatch)
	} else {
		n.dispatch(ctx, batch)
	}
	// Publish the scripts' messages, update the script cache, and record databases that are full.
	audience := n.afterReplies(batch.Calls, scripted)
	if !batch.Waits() { // the wait of a blocking command does not count as latency
		n.traffic.record(batch.Mode, batch.Calls, clock.Monotonic()-begun)
	}
	return audience
}

// afterReplies applies the node-local side effects of a client's answered calls: it publishes scripts' messages,
// updates the script cache, and records databases that have rejected writes as full. scripted is set if the calls have
// scripts. The replies must wait for the delivery of the messages to audience.
func (n *Node) afterReplies(calls []router.Call, scripted bool) (audience channels.Audience) {
	if scripted {
		audience = n.publishScripts(calls)
	}
	n.scripts.Observe(calls)
	n.fullDatabases.record(calls)
	return audience
}

// FlushPeerScripts empties the script caches of the other nodes.
func (n *Node) FlushPeerScripts(ctx context.Context) { n.scripts.FlushPeers(ctx) }

// FindPeerScript returns the script with a lowercase hash from the cache of another node, or nil.
func (n *Node) FindPeerScript(ctx context.Context, hash []byte) []byte {
	return n.scripts.FindOnPeers(ctx, hash)
}

// IsReadOnlyScript reports whether op is a script or function that declares no-writes. It may wait for the source.
func (n *Node) IsReadOnlyScript(ctx context.Context, op command.Operation) bool {
	calls := []router.Call{{Operation: op}}
	_, _, err := n.scripts.Prepare(ctx, calls)
	return err == nil && calls[0].Operation.DeclaresNoWrites()
}

// Ask executes operations of the node itself, which do not count as client traffic. Reads are strong.
func (n *Node) Ask(ctx context.Context, ops ...command.Operation) []router.Call {
	return n.AskWith(ctx, katakv.Consistency{}, ops)
}

// AskWith is Ask with a consistency level for the reads.
func (n *Node) AskWith(ctx context.Context, level katakv.Consistency, ops []command.Operation) []router.Call {
	calls := make([]router.Call, len(ops))
	for i := range ops {
		calls[i].Operation = ops[i]
	}
	n.execute(ctx, &router.Batch{Mode: router.Forward, Calls: calls, Read: level})
	return calls
}

// dispatch chooses how to execute a client's batch, once its script hashes are resolved, and waits for the replies. A
// blocking command or stream read on several slots goes to package blocking. A transaction or another blocking command
// runs as one stage. Any other batch is a pipeline.
func (n *Node) dispatch(ctx context.Context, batch *router.Batch) {
	switch {
	case blocking.Handles(batch):
		n.blocking.Run(ctx, batch)
	case batch.Atomic != nil, batch.Waits():
		n.executeStage(ctx, batch)
	default:
		n.executePipeline(ctx, batch)
	}
}

// executePipeline divides a batch into stages that preserve the order of its commands, and executes them. Its
// large frame must stay out of dispatch, which is on the stack of each blocked client.
//
//go:noinline
func (n *Node) executePipeline(ctx context.Context, batch *router.Batch) {
	sequence := pipeline.New(*batch)
	n.executeStages(ctx, &sequence)
}

// tryRead answers a batch of reads on the caller's goroutine, if this node holds read leases for all its shards.
// Otherwise it returns false with the batch unchanged. Scripts and SORT may read keys that they do not name, and so
// always need [Node.Run].
func (n *Node) tryRead(batch *router.Batch) bool {
	for i := range batch.Calls {
		if pipeline.MayUseOtherKeys(&batch.Calls[i].Operation) {
			return false
		}
	}
	w := n.newWaiter()
	defer w.release()
	begun := clock.Wall()
	if !n.read(batch, w, begun) {
		w.loanFor(batch).Repay()
		return false
	}
	// SCRIPT EXISTS must also find the scripts that are only in this node's cache.
	n.scripts.Observe(batch.Calls)
	n.traffic.record(batch.Mode, batch.Calls, clock.Since(begun))
	return true
}

var errOverloaded = katakv.Exhaustedf("the node is overloaded: try again later")

// readOrRoute fills in the replies of a batch: from the engine if [Node.read] can, or else through the router.
func (n *Node) readOrRoute(ctx context.Context, batch *router.Batch) {
	w := n.newWaiter()
	w.batch = *batch
	answered := n.read(&w.batch, w, clock.Wall())
	for !answered && w.loanFor(batch).AwaitDenied(ctx) { // each loan is larger than the last
		answered = n.read(&w.batch, w, clock.Wall())
	}
	if !answered {
		n.awaitKeptReplies(ctx, w, batch)
	}
	w.batch = router.Batch{}
	w.release()
}

// maxDroppedAttempts is how often a batch may lose its replies for lack of memory. Each further attempt reserves their
// last size, so only values that keep growing need more than one.
const maxDroppedAttempts = 3

// awaitKeptReplies is [Node.awaitReplies] for the waiter's copy of batch. It repeats reads and transactions whose
// replies were dropped.
func (n *Node) awaitKeptReplies(ctx context.Context, w *waiter, batch *router.Batch) {
	isRepeatable := batch.MayDropReplies()
	for attempt := 1; ; attempt++ {
		if isRepeatable && attempt <= maxDroppedAttempts {
			w.batch.Fragments = &w.share
		}
		n.awaitReplies(ctx, w)
		if !w.batch.Dropped || batch.Abandoned() {
			return
		}
		w.batch = *batch
		if batch.Atomic == nil {
			continue
		}
		batch.Atomic.Err = n.checkReplyMemory(batch)
		if batch.Atomic.Err != nil {
			batch.Refuse(batch.Atomic.Err)
			return
		}
	}
}

// checkReplyMemory returns an error if the dropped replies of a transaction could never fit.
func (n *Node) checkReplyMemory(transaction *router.Batch) *katakv.Error {
	const localCopies = 2 // as values, and encoded
	replyBytes := transaction.Calls[0].JoinedBytes / router.PreparedCopies
	return command.CheckMemory("transaction's reply", localCopies*replyBytes, n.Memory.Attainable())
}

// awaitReplies passes a batch to the router, and waits until it has its replies. The batch first reserves its memory.
// If it gets none, it fails as overloaded. Blocking commands are exempt, since they may wait indefinitely.
func (n *Node) awaitReplies(ctx context.Context, w *waiter) {
	// The request trace and the arrival time start here, so that they include the wait for capacity below.
	if w.batch.Journey != nil {
		w.batch.Journey.Begin(clock.Monotonic())
	}
	w.batch.Received = clock.BootByNow()
	if w.batch.Waits() {
		n.awaitBlocking(ctx, w)
		return
	}
	if w.batch.Urgent {
		n.route(ctx, w)
		<-w.done
		return
	}
	var indexed *dirtykeys.Filter
	m := n.backend.Load()
	if m != nil {
		indexed = m.indexes.Filter()
	}
	w.share = n.inflight.shareOf(w.batch.Calls, indexed)
	if w.batch.Atomic != nil {
		w.share.guessReplies(w.batch.Calls)
	}
	if ctx.Err() != nil || !n.inflight.tryAcquire(&w.share) {
		releasePeers, err := n.awaitMemory(ctx, w)
		if err != nil {
			w.batch.Refuse(errOverloaded)
			return
		}
		defer releasePeers()
		if mayStartLate(&w.batch) { // a bulk load must slow down, not fail
			w.batch.Received = clock.BootByNow()
		}
	}
	defer n.inflight.release(&w.share)
	if w.batch.Provisional != nil {
		n.routeInline(ctx, w)
	} else {
		n.route(ctx, w)
	}
	<-w.done
	w.ctx = nil
	if w.share.bytes > w.share.memory.Limit() {
		n.awaitCommits(w.share.memory.Limit())
	}
}

// maxCommitWait ends [Node.awaitCommits] if a shard is unavailable.
const maxCommitWait = 5 * time.Second

// awaitCommits waits until this node's unfinished transactions over shards take at most limit bytes. They have their
// replies before the shards apply them, which takes as much memory again. So a very large one keeps its reservations.
func (n *Node) awaitCommits(limit int) {
	began := clock.Monotonic()
	for n.reactor.Transactions().UnfinishedBytes > limit && clock.Monotonic()-began < maxCommitWait {
		<-clock.After(flushPoll)
	}
}

// awaitMemory waits until the waiter has its share. A batch that exceeds the budget reserves on other nodes too.
func (n *Node) awaitMemory(ctx context.Context, w *waiter) (releasePeers func(), err error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	reserveOwn := func() error { return n.inflight.acquire(ctx, &w.share) }
	if w.share.bytes <= w.share.memory.Limit() {
		return func() {}, reserveOwn()
	}
	defer n.makeRoom()
	t := n.Topology()
	return n.borrower.Reserve(ctx, peermemory.Holders(t, w.batch.Calls), t.Self, w.share.bytes, reserveOwn)
}

// route starts a waiter's batch in the router, which signals w.done once it has all replies.
func (n *Node) route(ctx context.Context, w *waiter) {
	w.batch.Caller = w
	if w.batch.Client == nil {
		w.ctx, w.batch.Client = ctx, w
	}
	n.reactor.Route(func(r *router.Router) { r.Start(clock.Monotonic(), &w.batch) })
}

// awaitBlocking routes a blocking command, such as BLPOP, and waits for its reply. It reserves no memory.
// When ctx ends, it cancels the command, or ends it like a timeout if the cause is
// [router.ErrUnblocked]. It waits for the router's reply even then, because the router uses the batch until it has
// answered.
func (n *Node) awaitBlocking(ctx context.Context, w *waiter) {
	n.route(ctx, w)
	select {
	case <-w.done:
	case <-ctx.Done():
		end := (*router.Router).Cancel
		if errors.Is(context.Cause(ctx), router.ErrUnblocked) {
			end = (*router.Router).Unblock
		}
		n.reactor.Route(func(r *router.Router) { end(r, clock.Monotonic(), &w.batch) })
		<-w.done
	}
	w.ctx = nil
}

// Topology returns this node's view of the cluster. Its Map is nil while the node waits for a cluster.
func (n *Node) Topology() *router.Topology { return n.topology.Load() }

// Conflicts returns the keys for which this node's transactions over several slots have competed most.
func (n *Node) Conflicts() []coordinator.Conflict { return n.reactor.Conflicts() }

// publishScripts sends the pub/sub messages of scripts that have called PUBLISH. The messages come back in the scripts'
// replies, so that they are sent only once the scripts have taken effect. It also moves the lists of keys that the
// scripts have read, and their ACL denials, from the replies to the calls.
func (n *Node) publishScripts(calls []router.Call) (audience channels.Audience) {
	for i := range calls {
		if kind := calls[i].Reply.Kind; kind != command.ReplyPublishing && kind != command.ReplyArray {
			continue
		}
		calls[i].ScriptReads = scripting.ReadsOf(&calls[i].Reply)
		calls[i].ScriptDenials = scripting.DenialsOf(&calls[i].Reply)
		if !calls[i].KeepsMessages {
			calls[i].Reply.TakePublished(func(channel, data []byte, sharded bool) {
				kind := channels.ChannelKind(sharded)
				n.PubSub.Channels().Counts().Remote(kind, channel, &audience)
				n.PubSub.Publish(kind, channel, data)
			})
		}
	}
	return audience
}

// LeadsMeta reports whether this node leads the meta shard.
func (n *Node) LeadsMeta() bool {
	t := n.Topology()
	return t.Map != nil && t.Leaders[0] == t.Self
}
