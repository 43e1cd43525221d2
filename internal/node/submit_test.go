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
	loop := &replyLoop{wake: newAlarm(), all: new(replyLoops)}
	for _, calls := range [][]router.Call{calls, nil} {
		loop.put(&submission{
			node: &Node{}, stage: router.Batch{Calls: calls}, done: func() { delivered++ },
		})
	}
	loop.deliver()
	if delivered != 2 || calls[0].Reply.Err != errSubmissionPanicked {
		t.Errorf("%d of 2 submissions were delivered, the first with the error %v", delivered, calls[0].Reply.Err)
	}
}

func TestWritesWaitOnlyWhileAllReplyLoopsAreBusy(t *testing.T) {
	all := replyLoops{loops: []*replyLoop{{wake: newAlarm()}, {wake: newAlarm()}}}
	for i, loop := range all.loops {
		if all.delivering() {
			t.Errorf("writes wait with %d of 2 loops busy", i)
		}
		loop.put(new(submission))
	}
	if !all.delivering() {
		t.Error("writes do not wait although all loops are busy")
	}
}
