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
		if w.timesOutInPause(ctx, r, began) {
			return
		}
		call := &batch.Calls[0]
		call.Operation, call.Reply = w.op, command.Reply{}
		call.Operation.Wait = w.op.Wait.After(clock.Monotonic() - began)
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

// timesOutInPause waits for the end of the pause or the timeout of an interrupted pop, and reports whether its nil
// reply is final. The pop may not have seen its keys yet, so they must be absent. Otherwise it runs after the pause.
func (w *blockingCall) timesOutInPause(ctx context.Context, r *request, began time.Duration) bool {
	wait, pauses := w.op.Wait, r.server.pauses
	if wait.Timeout == 0 || wait.Group != "" { // the streams of a group are never absent
		return false
	}
	untilTimeout, cancel := context.WithTimeout(ctx, wait.After(clock.Monotonic()-began).Timeout)
	defer cancel()
	_, err := pauses.Admit(untilTimeout, nil, true)
	if err == nil {
		pauses.Finish(true)
		return false
	}
	if ctx.Err() != nil {
		return false
	}
	keys := make([][]byte, wait.Keys)
	for i := range keys {
		keys[i] = w.op.Key(i)
	}
	calls := []router.Call{{Operation: command.New("exists", keys...)}}
	calls[0].Operation.DB = w.op.DB
	r.Forward(calls)
	return calls[0].Reply.Err == nil && calls[0].Reply.Int == 0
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
