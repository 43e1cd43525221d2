package node

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/blocking"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
)

// submission is a batch for which no goroutine waits: see [Node.StartBatch].
type submission struct {
	node     *Node
	loop     *replyLoop
	ctx      context.Context
	done     func()
	sequence pipeline.Sequence
	// stage is the first stage of the sequence, which has all calls.
	stage    router.Batch
	scripted bool
	// counted is set if [loneWrites] counts it.
	counted bool
	// share is its part of the memory for operations.
	share inflightShare
	begun time.Duration
}

var submissions = sync.Pool{New: func() any { return new(submission) }}

// StartBatch is [Node.Run] without blocking, for a batch that has a Client. It calls done once all calls have their
// replies: at once for reads under a lease, and for most writes on a goroutine that many clients share. done must not
// block.
//
// If execute is not nil, the batch has not begun, and the caller must call execute where it may block. That is so if
// the batch must wait, for example for a script's source, or needs a transaction or several stages. It is also so for a
// lone write on a single node, which then runs without hand-overs. In a cluster, a client must not depend on one node's
// disk.
func (n *Node) StartBatch(ctx context.Context, batch *router.Batch, done func()) (execute func()) {
	mayBlock := batch.Waits() || blocking.Handles(batch)
	if mayBlock || batch.Provisional != nil || n.fence.Needed(batch) {
		return n.runLater(ctx, batch, done)
	}
	if router.AnyWrites(batch.Calls) {
		lone, submitted := n.trySubmit(ctx, batch, done)
		if !submitted {
			return n.runLater(ctx, batch, done)
		}
		return lone
	}
	answered := n.tryRead(batch)
	if !answered {
		return n.runLater(ctx, batch, done)
	}
	done()
	return nil
}

func (n *Node) runLater(ctx context.Context, batch *router.Batch, done func()) (execute func()) {
	return func() {
		n.runBatch(ctx, batch)
		done()
	}
}

// trySubmit passes a batch with writes to the router, or returns the function that executes a lone write. It returns
// false if it would have to wait.
func (n *Node) trySubmit(ctx context.Context, batch *router.Batch, done func()) (lone func(), ok bool) {
	m := n.backend.Load()
	if m == nil || batch.Journey != nil {
		return nil, false
	}
	scripted, ok := n.scripts.PrepareCached(batch.Calls)
	if !ok || !n.writePacer.tryPass(batch.Calls) {
		return nil, false
	}
	s, _ := submissions.Get().(*submission)
	s.share = n.inflight.shareOf(batch.Calls, m.indexes.Filter())
	if !n.inflight.tryAcquire(&s.share) {
		s.release()
		return nil, false
	}
	s.sequence = pipeline.New(*batch)
	if s.stage, ok = s.sequence.SingleStage(n.Topology()); !ok {
		n.inflight.release(&s.share)
		s.release()
		return nil, false
	}
	s.node, s.loop, s.ctx, s.done, s.scripted = n, n.replyLoops.next(), ctx, done, scripted
	s.stage.Caller, s.stage.Received = s, clock.BootByNow()
	t := n.Topology()
	s.counted = len(t.Map.Nodes) == 1 && len(m.writers) == 1
	if s.counted && n.loneWrites.begin(batch.Client, clock.Monotonic) {
		shard, _ := t.ShardAt(batch.Calls[0].Operation.Slot())
		r := m.runnerFor(shard.ID, s.loop)
		return func() { r.write(s.start) }, true
	}
	s.start()
	return nil, true
}

// start gives the batch to the router. A reply loop may then finish s and return it to the pool, even before start
// returns.
func (s *submission) start() {
	s.node.reactor.Route(func(r *router.Router) {
		s.begun = clock.Monotonic()
		r.Start(s.begun, &s.stage)
	})
}

// answered implements [caller].
func (s *submission) answered() { s.loop.put(s) }

// finish completes a batch from [Node.StartBatch] after the router has answered it. It runs on a reply loop that many
// clients share, so it must not block: if calls are left to execute, they continue on a new goroutine.
func (s *submission) finish(now time.Duration) {
	s.node.inflight.release(&s.share)
	if s.counted {
		s.node.loneWrites.end(now)
	}
	if router.AnySpooled(s.stage.Calls) {
		go func() {
			defer func() { s.proceed(clock.Monotonic()) }()
			defer panics.Recover("pipeline", s.fail)
			s.stage.Receiver.Claim(s.stage.Calls)
		}()
		return
	}
	s.proceed(now)
}

// proceed delivers the replies of the first stage, unless further stages must run.
func (s *submission) proceed(now time.Duration) {
	if stage, more := s.secondStage(); more { // a shard has postponed calls, or lacks a script's keys
		go s.runRest(stage)
		return
	}
	s.deliver(now)
}

var errSubmissionPanicked = katakv.Errorf(katakv.CodeUnknown,
	"a bug in KataKV has interrupted this pipeline; its writes may or may not have taken effect: see the node's log")

// fail replaces the replies after a panic, which must not end the reply loop that other clients share.
func (s *submission) fail() { s.stage.Refuse(errSubmissionPanicked) }

func (s *submission) secondStage() (stage router.Batch, more bool) {
	defer panics.Recover("pipeline", s.fail)
	s.node.recordRefusedScripts(s.stage.Calls)
	return s.sequence.Next(s.node.Topology())
}

// runRest executes the remaining stages on a goroutine of its own, since they may wait.
func (s *submission) runRest(stage router.Batch) {
	defer func() { s.deliver(clock.Monotonic()) }()
	defer panics.Recover("pipeline", s.fail)
	s.node.executeStage(s.ctx, &stage)
	s.node.executeStages(s.ctx, &s.sequence)
}

// deliver applies the side effects of the replies, records the latency, and calls done, which sends the replies. The
// deferred calls make sure that the client is answered even after a panic.
func (s *submission) deliver(now time.Duration) {
	var audience channels.Audience
	defer func() { s.end(audience) }()
	defer panics.Recover("pipeline", s.fail)
	audience = s.node.afterReplies(s.stage.Calls, s.scripted)
	s.node.traffic.record(s.stage.Mode, s.stage.Calls, now-s.begun)
}

// end releases s, and calls done once the messages of its scripts have reached their audience. It does not block.
func (s *submission) end(audience channels.Audience) {
	ctx, broker, done := s.ctx, s.node.PubSub, s.done
	s.release()
	if len(audience) == 0 {
		done()
		return
	}
	go func() {
		broker.AwaitDelivery(ctx, audience)
		done()
	}()
}

func (s *submission) release() {
	*s = submission{}
	submissions.Put(s)
}

// releaseDeferredWrites gives each core its [commitGroup], if that is due. A commit group holds writes back while
// replies are being delivered, so that the next writes of those clients share a log entry and a sync with them. The
// reply loops therefore call this function after a delivery.
func (n *Node) releaseDeferredWrites() {
	if m := n.backend.Load(); m != nil {
		now := clock.BootByNow()
		for _, l := range m.loops {
			l.releaseDue(now)
		}
	}
}
