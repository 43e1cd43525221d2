package node

import (
	"context"
	"sync"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
)

// joinLimiter is a [pipeline.Limiter] for concurrent use.
type joinLimiter struct {
	mu      sync.Mutex
	limiter pipeline.Limiter
}

func (j *joinLimiter) minJoined() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.limiter.MinJoined(clock.Monotonic())
}

// begin records the start of a joined stage. The caller must call the result at its end.
func (j *joinLimiter) begin(calls int) (end func()) {
	began := clock.Monotonic()
	j.mu.Lock()
	defer j.mu.Unlock()
	j.limiter.Begin(calls)
	return func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.limiter.End(calls, began, clock.Monotonic())
	}
}

// executeStages executes the stages that a sequence has left.
func (n *Node) executeStages(ctx context.Context, sequence *pipeline.Sequence) {
	sequence.MinJoined = n.joins.minJoined
	for {
		stage, more := sequence.Next(n.Topology())
		switch {
		case !more:
			return
		case stage.Atomic != nil:
			n.executeJoined(ctx, &stage)
		default:
			n.executeStage(ctx, &stage)
		}
	}
}

// executeJoined is [Node.executeStage] for a transaction of a pipeline.
func (n *Node) executeJoined(ctx context.Context, stage *router.Batch) {
	end := n.joins.begin(len(stage.Calls))
	defer end()
	n.executeStage(ctx, stage)
}
