package server

import (
	"context"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// A node cannot tell whether a blocked pop is waiting, or is about to take an element: it may be on its way to a
// leader, behind a lock, or between two attempts on several shards. So a pop counts as a running write for all of its
// wait. CLIENT PAUSE interrupts it, and replies once it has an element or has left the leaders. In the second case, the
// pop starts again after the pause. With a request id of its client, it then gets the nil that the leader has stored.

// runBetweenPauses executes a blocking command that writes, so that it takes no element during a pause.
func (w *blockingCall) runBetweenPauses(ctx context.Context, r *request, batch *router.Batch) {
	began := clock.Monotonic()
	for w.runUntilPause(ctx, r, batch) {
		w.rewind(&batch.Calls[0], began)
	}
}

// runUntilPause waits for the end of a pause, if there is one, and executes the command. It reports whether the next
// pause has interrupted it without a result.
func (w *blockingCall) runUntilPause(ctx context.Context, r *request, batch *router.Batch) (again bool) {
	wait, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)
	w.interrupt.Store(&interrupt) // before the admission, so that a pause which begins after that finds it
	reply, pauses := &batch.Calls[0].Reply, r.server.pauses
	_, err := pauses.Admit(ctx, nil, true)
	if err != nil { // as if it had been canceled while it waited for elements
		*reply = command.Reply{Kind: command.ReplyNilArray}
		return false
	}
	defer pauses.Finish(true)
	if wait.Err() != nil && ctx.Err() == nil { // by a pause that is over
		return true
	}
	r.runShallow(wait, batch)
	return wait.Err() != nil && ctx.Err() == nil && reply.NoElements()
}

// rewind prepares an interrupted call for another run, with the rest of its timeout.
func (w *blockingCall) rewind(call *router.Call, began time.Duration) {
	call.Operation, call.Reply = w.op, command.Reply{}
	if wait := *w.op.Wait; wait.Timeout > 0 {
		wait.Timeout = max(wait.Timeout-(clock.Monotonic()-began), time.Millisecond)
		call.Operation.Wait = &wait
	}
}

// interruptForPause ends the present wait of a blocked pop. w may be nil.
func (w *blockingCall) interruptForPause() {
	if w == nil || w.op.Wait == nil {
		return
	}
	if interrupt := w.interrupt.Load(); interrupt != nil {
		(*interrupt)(router.ErrUnblocked)
	}
}
