package server

import (
	"cmp"
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

var errTooManyBlocked = katakv.Exhaustedf("this node has no memory for more blocked clients; nothing was changed: " +
	"use fewer connections, or give the node more memory")

// runBlocking executes a blocking command, such as BLPOP, or a read of streams in several slots, and writes its reply.
// It first sends the replies to earlier commands, which must not wait with it.
func (r *request) runBlocking(op *command.Operation, e envelope) {
	inPipeline := r.W.Len() > 0 || r.input.Pending()
	if !r.obligations.awaitAdmission(r.w, candidate{writes: op.Writes()}) {
		return
	}
	if r.output.shared != nil && r.tryWithoutWaiting(op, e) {
		return
	}
	if !r.obligations.flush(r.w) {
		return
	}
	if op.Wait != nil && r.link.repliesLost { // the elements would be lost too
		r.sequencer.End()
		return
	}
	// The pipeline of a client that has closed its sending side takes the elements that are there. A lone command more
	// likely comes from a worker that has given up on this node, and would lose them.
	draining := inPipeline && r.link.net.Gone() && !r.link.net.failed()
	hasRoom := op.Wait != nil && r.makeRoomToBlock(op)
	if !hasRoom { // it ends soon, so others can wait for its memory
		defer r.reader.releaseAnswered()
		if r.Failed(r.reserveInput(op.MemoryBytes())) {
			return
		}
	}
	if op.Wait != nil && (draining || !hasRoom) {
		op.Wait = op.Wait.Briefly()
	}
	// Queue workers exit if a write fails, so the router retries this connection's writes from now on. The command is
	// offered to hot keys and MONITOR here, and sampled keeps that from happening again afterwards.
	r.submitter.RetryWrites, r.sampled = true, true
	var t dispatch.Tally
	r.stats.meter.Pick(&t, op, r.Args, dispatch.ReplyAt{Call: dispatch.NoCall})
	r.stats.meter.Report(&t)
	if op.Wait != nil {
		defer r.stats.meter.Restart() // as in Redis, waiting does not make a command slow
	}
	calls := []router.Call{{Operation: *op, Tracked: r.push.TracksReads()}}
	withError := false
	// If a read runs again, it finds the same entries, because the router has put ids in place of $.
	call := r.runAlone(calls, nil, e, func(ctx context.Context, batch *router.Batch) {
		withError = r.awaitElements(ctx, batch, draining)
	})
	// A dismissed client gets no reply: it reconnects and waits at another node. If the client has disconnected, the
	// commands after this one must not run as if the wait had ended.
	if poppedNothing(&call.Reply) && (r.link.dismissed() || op.Wait != nil && r.link.net.Gone()) {
		r.sequencer.End()
		return
	}
	if withError && call.Reply.NoElements() {
		r.W.Error("UNBLOCKED client unblocked via CLIENT UNBLOCK")
		return
	}
	if op.Wait != nil && !hasRoom && call.Reply.NoElements() {
		call.Reply = command.ErrorReply(errTooManyBlocked)
	}
	r.respond(call, e)
}

// makeRoomToBlock charges a blocking command to its connection, and returns all other memory: the wait may last for
// ever, and must not hold what others wait for. It returns false if the node has no room.
func (r *request) makeRoomToBlock(op *command.Operation) bool {
	// The leader of the keys also holds them for the clients of other nodes, which reserve nothing there.
	const maxCopies = 3
	copies := maxCopies
	if m := r.Topology.Map; m != nil {
		copies = min(len(m.Nodes), maxCopies)
	}
	bytes := copies * max(op.MemoryBytes()-account.FreeBytes, 0)
	if r.push.Tracking().On() {
		const deeperStackBytes = 8 << 10 // see runShallow
		bytes += deeperStackBytes
	}
	hasRoom := r.link.turn.Block(bytes)
	if hasRoom {
		r.reader.shed()
		r.w.shed()
	}
	return hasRoom
}

// tryWithoutWaiting answers a blocking command whose elements are there, so that the replies before it need not be sent
// yet. An attempt in vain must leave no trace, which rules out request ids and traces.
func (r *request) tryWithoutWaiting(op *command.Operation, e envelope) (answered bool) {
	if op.Idempotent != nil || e.trace != nil {
		return false
	}
	wait, shared := op.Wait, r.output.shared
	calls := []router.Call{{Operation: *op, Tracked: r.push.TracksReads()}}
	calls[0].Operation.Wait, r.submitter.RetryWrites = nil, true
	var popped command.Reply
	call := r.runAlone(calls, nil, e, func(ctx context.Context, batch *router.Batch) {
		r.submitter.runBatch(ctx, batch)
		if reply := &calls[0].Reply; wait != nil && wait.Takes && reply.Err == nil && !reply.NoElements() {
			r.pop, popped = true, *reply
		}
	})
	if wait != nil && call.Reply.NoElements() {
		return false
	}
	if r.pop && call.Reply.Err != nil { // it was too large to withhold, and its confirmation has failed
		if r.output.awaitPop(shared, r.output.outgoing(r.W.Bytes())) {
			call.Reply = popped
		}
		r.w.discardEncoded()
	}
	r.respond(call, e)
	return true
}

// poppedNothing reports whether a blocking command has ended without an effect, and could succeed at another node.
func poppedNothing(reply *command.Reply) bool {
	if reply.Kind == command.ReplyError {
		return reply.Err.Code == katakv.CodeClusterDown || reply.Err.Code == katakv.CodeTryAgain
	}
	return reply.NoElements()
}

// awaitElements executes a blocking command, the only one in batch. It reports whether CLIENT UNBLOCK ERROR has ended
// the wait. With draining, the end of the input cancels nothing.
func (r *request) awaitElements(ctx context.Context, batch *router.Batch, draining bool) (withError bool) {
	batch.OutlivesClient = nil // the elements would be lost
	ctx, w, end := r.beginBlocking(ctx, &batch.Calls[0].Operation, draining)
	defer end()
	w.run(ctx, r, batch)
	return w.withError.Load()
}

// beginBlocking marks the connection as blocked until end is called, so that CLIENT UNBLOCK and ACL changes can cancel
// the returned context. So does a second goroutine if the client disconnects, or if the connection is dismissed (asked
// to close between commands).
func (r *request) beginBlocking(
	ctx context.Context, op *command.Operation, draining bool,
) (_ context.Context, w *blockingCall, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	_ = r.link.net.SetReadDeadline(time.Time{}) // if it fails, so does the next read
	ended, inPipeline := make(chan struct{}), r.input.Pending()
	r.server.group.Go(func() {
		defer close(ended)
		began := clock.Monotonic()
		switch gone := !r.link.dismissed() && !draining && r.link.socket.awaitDisconnect(inPipeline); {
		case gone && clock.Monotonic()-began > router.StaleTime:
			cancel(nil) // it has given up, so no further leader may get the command
		case gone, r.link.dismissed():
			cancel(router.ErrUnblocked) // waits for the leader, which may have taken an element for this client
		}
	})
	w = &blockingCall{op: *op, user: r.identity.user, cancel: cancel, ended: make(chan struct{})}
	r.status.blockingCall.Store(w) // before the caller's checks, so that EnforceUsers and CLIENT KILL cannot miss it
	r.status.block(true)
	return ctx, w, func() {
		r.status.block(false)
		r.status.blockingCall.Store(nil)
		close(w.ended)
		r.link.interruptRead() // also after a panic, since awaitDisconnect uses the backlog
		<-ended
		cancel(nil)
	}
}

// blockingCall is a command that waits for elements.
type blockingCall struct {
	op     command.Operation
	user   *access.User // the version that permitted op
	cancel context.CancelCauseFunc
	// ended is closed once the command can no longer take an element.
	ended chan struct{}
	// withError is set by CLIENT UNBLOCK ERROR: the client gets an error unless the command has a result.
	withError atomic.Bool
	revoked   atomic.Bool
	// interrupt ends the present wait of a pop, which then continues after CLIENT PAUSE.
	interrupt atomic.Pointer[context.CancelCauseFunc]
}

// run executes a blocking command. If the user loses the permission, the reply becomes an error, unless the command has
// already popped an element, which would otherwise be lost.
func (w *blockingCall) run(ctx context.Context, r *request, batch *router.Batch) {
	reply := &batch.Calls[0].Reply
	err := r.identity.recheck(&w.op)
	if r.link.killed.Load() {
		err = errClosedWhileWaiting
	}
	if err != nil {
		*reply = command.ErrorReply(err)
		return
	}
	if w.op.Writes() {
		w.runBetweenPauses(ctx, r, batch)
	} else {
		r.runShallow(ctx, batch)
	}
	if w.revoked.Load() && poppedNothing(reply) {
		*reply = command.ErrorReply(cmp.Or(r.identity.recheck(&w.op), errBrieflyRevoked))
	}
}

// runShallow is [submitter.runBatch] for a blocking command. It copies no batch, which keeps the stack of the waiting
// client under 3 KiB. The runtime then shrinks it to 8 KiB, as [account.Turn.Block] expects.
func (r *request) runShallow(ctx context.Context, batch *router.Batch) {
	if r.push.Tracking().On() { // the submitter registers the keys
		r.submitter.runBatch(ctx, batch)
		return
	}
	admitted := r.submitter.admit(batch)
	if !admitted {
		return
	}
	execute := r.server.config.Backend.StartBatch(ctx, batch, r.link.transport.Unpark)
	if execute != nil {
		execute()
	}
	r.link.transport.Park()
	r.submitter.recordFailure(batch.Calls, batch.Order)
}

// revoke ends the wait because the user has lost the permission.
func (w *blockingCall) revoke() {
	w.revoked.Store(true)
	w.cancel(router.ErrUnblocked)
}

// unblock ends the wait for CLIENT UNBLOCK, and reports whether there was one. w may be nil.
func (w *blockingCall) unblock(withError bool) bool {
	if w == nil {
		return false
	}
	w.withError.Store(withError)
	w.cancel(router.ErrUnblocked)
	return true
}

// blockingKeys returns the number of distinct keys for which clients of this port are blocked, for INFO.
func (s *Server) blockingKeys() int {
	type key struct {
		db   uint8
		name string
	}
	keys := make(map[key]struct{})
	for _, c := range s.connections() {
		if w := c.status.blockingCall.Load(); w != nil && w.op.Wait != nil {
			for i := range w.op.Wait.Keys {
				keys[key{w.op.DB, string(w.op.Key(i))}] = struct{}{}
			}
		}
	}
	return len(keys)
}

// clientUnblock is CLIENT UNBLOCK id [TIMEOUT | ERROR].
func (r *request) clientUnblock() {
	how := "timeout"
	if len(r.Args) == 4 {
		how = strings.ToLower(string(r.Args[3]))
	}
	id, ok := syntax.ParseInt(r.Args[2])
	switch {
	case len(r.Args) > 4:
		r.Fail("syntax error")
		return
	case how != "timeout" && how != "error":
		r.Fail("CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
		return
	case !ok:
		r.Fail(control.NotInteger)
		return
	}
	action := actionUnblock
	if how == "error" {
		action = actionUnblockWithError
	}
	unblocked, ok := r.changeClients(action, &clientFilter{IDs: clientIDs{uint64(id): true}})
	if ok {
		r.W.Int(int64(unblocked))
	}
}
