package node

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/blocking"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
)

// submission is a batch for which no goroutine waits: see [Node.TrySubmit].
type submission struct {
	node     *Node
	loop     *replyLoop
	ctx      context.Context
	done     func()
	sequence pipeline.Sequence
	// stage is the first stage of the sequence, which has all calls.
	stage    router.Batch
	scripted bool
	// bytes is its share of [Config.InflightBytes].
	bytes int64
	begun time.Duration
}

var submissions = sync.Pool{New: func() any { return new(submission) }}

// TrySubmit is [Node.Run] without waiting, for a batch that writes and has a Client. It calls done once all calls have
// their replies. done runs on a goroutine that many clients share, and must not block.
//
// TrySubmit returns false if it would have to wait, for example for the disk or for a script's source, or if the batch
// needs a transaction or several stages. Nothing was executed then, and the caller passes the batch to Run.
func (n *Node) TrySubmit(ctx context.Context, batch router.Batch, done func()) bool {
	m := n.backend.Load()
	if m == nil || m.engine.WaitsForDisk() || batch.Journey != nil || batch.Waits() || blocking.Handles(&batch) ||
		n.fence.Needed(&batch) {
		return false
	}
	scripted, ok := n.scripts.PrepareCached(batch.Calls)
	if !ok {
		return false
	}
	bytes := n.inflightBytes(batch.Calls)
	if !n.inflight.TryAcquire(bytes) {
		return false
	}
	s, _ := submissions.Get().(*submission)
	s.sequence = pipeline.New(batch)
	if s.stage, ok = s.sequence.SingleStage(n.Topology()); !ok {
		n.inflight.Release(bytes)
		s.release()
		return false
	}
	s.node, s.loop, s.ctx, s.done, s.scripted, s.bytes = n, n.replyLoops.next(), ctx, done, scripted, bytes
	s.stage.Caller, s.stage.Received = s, clock.BootByNow()
	n.machine.Route(func(r *router.Router) {
		s.begun = clock.Monotonic()
		r.Start(s.begun, &s.stage)
	})
	return true
}

// answered implements [caller].
func (s *submission) answered() { s.loop.put(s) }

// finish continues after the router has answered the first stage.
func (s *submission) finish(now time.Duration) {
	n := s.node
	n.inflight.Release(s.bytes)
	n.recordRefusedScripts(s.stage.Calls)
	if stage, more := s.sequence.Next(n.Topology()); more { // a shard has postponed calls, or lacks a script's keys
		go s.runRest(stage)
		return
	}
	s.deliver(now)
}

var errStagePanicked = katakv.Errorf(katakv.CodeUnknown,
	"a bug in KataKV has interrupted this pipeline; its writes may or may not have taken effect: see the node's log")

// runRest executes the remaining stages on a goroutine of its own, since they may wait.
func (s *submission) runRest(stage router.Batch) {
	defer func() { s.deliver(clock.Monotonic()) }()
	defer panics.Recover("pipeline", func() { s.stage.Refuse(errStagePanicked) })
	for more := true; more; stage, more = s.sequence.Next(s.node.Topology()) {
		s.node.executeStage(s.ctx, stage)
	}
}

func (s *submission) deliver(now time.Duration) {
	n, calls, done := s.node, s.stage.Calls, s.done
	n.afterReplies(calls, s.scripted)
	n.traffic.note(s.stage.Mode, calls, now-s.begun)
	s.release()
	done()
}

func (s *submission) release() {
	*s = submission{}
	submissions.Put(s)
}

// releaseDeferredWrites is called after replies were delivered; see [commitGroup].
func (n *Node) releaseDeferredWrites() {
	if m := n.backend.Load(); m != nil {
		now := clock.BootByNow()
		for _, l := range m.loops {
			l.releaseDue(now)
		}
	}
}
