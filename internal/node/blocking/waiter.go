package blocking

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

const (
	// maxGroupReads is how many streams the consumers of one queue read at a time. Each read is a write, and thousands
	// of consumers that start together would delay all other commands. This many still fill the log's batches.
	maxGroupReads = 512
	// maxPermitWait is how long a consumer waits for others' attempts, which may be stuck on a shard without a leader.
	maxPermitWait = 5 * time.Second
)

// attempter executes one kind of command without blocking.
type attempter interface {
	// attempt sets the reply of the command. blocked says that its keys were found empty before. If the reply has no
	// elements, conclusive says that a new client with these sources would have found none either.
	attempt(ctx context.Context, blocked bool) (conclusive bool)
	// after returns the id after which the i-th stream has new entries; "" for other types.
	after(i int) string
}

// waiter runs one blocking command on its client's goroutine.
type waiter struct {
	attempter
	hub    *Hub
	batch  *router.Batch
	client *client // guarded by hub.mu
	woken  chan struct{}
	// consumer and permits are set for XREADGROUP. permits is a semaphore with a token for each attempt in progress.
	consumer string
	permits  chan struct{}
	// blocked is set once an attempt has found nothing, and foundEmpty once such an attempt was conclusive.
	blocked, foundEmpty bool
	// timedOut is set for the last attempt, which waits for no turn.
	timedOut bool
}

// run executes a blocking command on several slots. It alternates between non-blocking attempts and sleeping in the
// hub's queues, until the command has a reply, times out or is cancelled. The reply is nil if it ends without elements
// or an error.
func (w *waiter) run(ctx context.Context) {
	call := &w.batch.Calls[0]
	var timeout <-chan time.Time
	if d := call.Operation.Wait.Timeout; d > 0 {
		timer := clock.NewTimer(d)
		defer timer.Stop()
		timeout = timer.C
	}
	call.Reply = command.Reply{Kind: command.ReplyNilArray}
	asleep := w.join()
	if w.client == nil {
		w.attempt(ctx, false)
		if call.Reply.NoElements() {
			call.Reply = command.ErrorReply(errManyKeys)
		}
		return
	}
	defer w.leave()
	for ; asleep || !w.try(ctx); asleep = false {
		select {
		case <-w.woken:
		case <-timeout:
			w.timeOut(ctx)
			return
		case <-ctx.Done():
			return
		case <-w.hub.ctx.Done():
			call.Reply = command.ErrorReply(errStopping)
			return
		}
	}
}

// timeOut ends a command whose timeout has passed. The reply stays nil only if the keys were found empty since the
// client arrived, and their leaders confirm that they still are.
func (w *waiter) timeOut(ctx context.Context) {
	w.timedOut = true
	checked := w.foundEmpty
	if !w.blocked { // the client has skipped its attempt
		checked = w.adoptChecks()
	}
	if !checked {
		w.try(ctx)
		return
	}
	call := &w.batch.Calls[0]
	if call.Operation.Wait.Timeout <= maxConfirmationAge { // the attempt that found the keys empty is recent enough
		return
	}
	for _, c := range w.requestConfirmations() {
		select {
		case <-c.done:
		case <-ctx.Done():
			return
		case <-w.hub.ctx.Done():
			call.Reply = command.ErrorReply(errStopping)
			return
		}
		if c.err != nil {
			call.Reply = command.ErrorReply(c.err)
			return
		}
		if c.hasElements {
			w.try(ctx)
			return
		}
	}
}

// join registers the blocked command in the hub's wait queues, one for each of its keys, so that it is woken when a key
// may have elements. It reports whether the client starts asleep: if many others already wait for all its keys, it
// relies on their watches and skips its own first attempt. Otherwise the caller must make that attempt.
// w.client stays nil if the node has no memory for the queues.
func (w *waiter) join() (asleep bool) {
	call, h := &w.batch.Calls[0], w.hub
	op, wait := &call.Operation, call.Operation.Wait
	// Clients with equal sources share a queue and its watch, so a source must hold all that decides whether an element
	// satisfies the command. Otherwise one client's empty attempt would wrongly count for the others.
	sources := make([]source, wait.Keys)
	for i := range sources {
		sources[i] = source{
			db: op.DB, key: string(op.Key(i)),
			of: wait.Type, takes: wait.Takes, claims: wait.Claims, group: wait.Group, minIdle: wait.MinIdle,
		}
		if !wait.Takes {
			// XREADs of one stream after different ids wait for different entries.
			sources[i].after = w.after(i)
		}
	}
	// A client that skips depends on the strong reads of others. That does not do for a traced request or for CLIENT
	// TRACKING, which must record reads of their own, nor for an XREAD at a weaker consistency level.
	maySkip := w.batch.Journey == nil && (wait.Takes || !call.Tracked && w.batch.Read.Level == katakv.LevelStrong)
	h.mu.Lock()
	defer h.mu.Unlock()
	defer panics.Fatal() // all blocked clients share the queues
	needed := len(h.mu.bySource)
	for _, s := range sources {
		if h.mu.bySource[s] == nil {
			needed++
		}
	}
	hasRoom := h.config.Hold(needed * queueBytes)
	if !hasRoom {
		return false
	}
	// The sweeper must run while there are queues: it wakes the clients that no watch will wake, such as one that has
	// skipped its attempt.
	if !h.mu.sweeping {
		h.mu.sweeping = h.config.Go(h.sweep)
	}
	w.client = h.mu.join(sources, clock.Wall().UnixMilli(), w.consumer, maySkip, w.wake)
	// XREADGROUP writes to each of its streams even if it finds nothing. The consumers in the queue of the first key
	// share a semaphore that limits their concurrent attempts; see maxGroupReads.
	if first := w.client.places[0]; first.inGroup() {
		if first.permits == nil {
			first.permits = make(chan struct{}, max(1, maxGroupReads/wait.Keys))
		}
		w.permits = first.permits
	}
	return w.client.asleep
}

func (w *waiter) wake() {
	select {
	case w.woken <- struct{}{}:
	default:
	}
}

func (w *waiter) leave() {
	w.hub.mu.Lock()
	defer w.hub.mu.Unlock()
	defer panics.Fatal()
	w.hub.mu.leave(w.client, w.batch.Calls[0].Reply.Kind == command.ReplyError)
}

// acquirePermit limits how many XREADGROUP attempts of a queue run at a time; see maxGroupReads. It gives up after
// maxPermitWait, so a caller may proceed without a permit. Call release after the attempt in either case.
func (w *waiter) acquirePermit(ctx context.Context) (release func()) {
	if w.permits != nil {
		select {
		case w.permits <- struct{}{}:
			return func() { <-w.permits }
		case <-clock.After(maxPermitWait):
		case <-ctx.Done():
		}
	}
	return func() {}
}

// try makes one non-blocking attempt at the blocked command, and reports whether its reply is final: elements, an error
// or a cancellation. If the keys are empty, it puts the client back to sleep and returns false. On a read-only cluster
// a command that would remove elements fails instead of waiting.
func (w *waiter) try(ctx context.Context) (final bool) {
	call, h := &w.batch.Calls[0], w.hub
	h.mu.Lock()
	w.client.asleep = false
	// arrivals is read before the attempt. An empty result then counts only for clients that had already joined: a
	// later one may have arrived after a write that this attempt did not see.
	arrivals, blocked := h.mu.arrivals, w.blocked || w.client.skipped && !w.client.unchecked()
	h.mu.Unlock()

	defer w.acquirePermit(ctx)()
	if ctx.Err() != nil {
		return true
	}
	conclusive := w.attempt(ctx, blocked)
	switch err := call.Reply.Err; {
	case err != nil && err.Code == katakv.CodeTryAgain && ctx.Err() != nil: // cancelled before it was sent
		call.Reply = command.Reply{Kind: command.ReplyNilArray}
		return true
	case !call.Reply.NoElements():
		return true
	case call.Operation.Wait.Takes && h.readOnly():
		call.Reply = command.ErrorReply(errReadOnly)
		return true
	}
	var checked *check
	if conclusive {
		checked = &check{arrivals, call.ServedByShard}
	}
	w.blocked, w.foundEmpty = true, w.foundEmpty || conclusive
	h.mu.Lock()
	defer h.mu.Unlock()
	defer panics.Fatal()
	h.mu.sleep(w.client, w.after, checked)
	return false
}

// adoptChecks is called when a blocking command times out that has made no attempt. It reports whether other clients
// have found all its keys empty since it began, so that a nil reply is not stale. The positions of their reads are
// added to this client's session, so that its later reads are monotonic.
func (w *waiter) adoptChecks() bool {
	defer panics.Fatal()
	w.hub.mu.Lock()
	unchecked, checks := w.client.unchecked(), w.client.sharedChecks()
	w.hub.mu.Unlock()
	if unchecked {
		return false
	}
	call := &w.batch.Calls[0]
	for _, c := range checks {
		call.ServedByShard = append(call.ServedByShard, c.served...)
	}
	if session := w.batch.Session; session != nil && len(checks) > 0 {
		for _, served := range call.ServedByShard {
			session.See(served)
		}
		session.SeeEpoch(w.hub.config.Topology().Map.Epoch)
	}
	return true
}
