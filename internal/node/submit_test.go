package node

import (
	"log/slog"
	"testing"

	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/router"
)

func TestPanicOnAReplyLoopFailsOneSubmission(t *testing.T) {
	defer panics.Contain(slog.New(slog.DiscardHandler))()
	calls, delivered := make([]router.Call, 1), 0 // an operation without a command cannot be counted
	loop := &replyLoop{wake: make(chan struct{}, 1)}
	for _, calls := range [][]router.Call{calls, nil} {
		loop.put(&submission{
			node: &Node{inflight: newInflight(1)}, stage: router.Batch{Calls: calls}, done: func() { delivered++ },
		})
	}
	loop.deliver(nil)
	if delivered != 2 || calls[0].Reply.Err != errSubmissionPanicked {
		t.Errorf("%d of 2 submissions were delivered, the first with the error %v", delivered, calls[0].Reply.Err)
	}
}

func TestClaimedReplyLoopSleeps(t *testing.T) {
	loop := &replyLoop{wake: make(chan struct{}, 1)}
	loop.claim()
	if loop.put(&submission{}); len(loop.wake) != 0 {
		t.Error("a claimed loop was woken")
	}
	if loop.unclaim(); len(loop.wake) != 1 {
		t.Error("the loop sleeps on although a submission is left")
	}
}
