package server

import (
	"context"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// A connection passes calls to its [dispatch.Caller] in three forms:
//
//	commands of a pipeline, also traced ones and complete MULTIs  nextBatch, and then finishBatch
//	a command that runs alone: EXEC, BLPOP, MOVE                  runAlone
//	the operations of a handler: KEYS, FLUSHDB, MIGRATE           Forward

// options returns how the connection's settings and the command's prefixes apply to calls.
func (c *conn) options(mode router.Mode, order router.Order, e envelope, topology *router.Topology) dispatch.Options {
	o := dispatch.Options{
		Mode: mode, Read: c.consistency(topology), Order: order, Journey: e.trace, User: c.identity.user,
		NoTouch: c.noTouch && topology.Map.FeatureLevel >= feature.NoTouch,
	}
	switch {
	case e.options != nil:
		if o.Session = &e.options.session; !e.options.Default {
			o.Read = e.options.Read
		}
	// The mode may choose this node's replica for a client that reads from followers without READONLY. Let that
	// replica answer strong reads, as READONLY would.
	case mode == router.Forward && c.server.clustered() && !c.reads.explicit && !c.crossSlotOn:
		o.Read = asReadOnly(o.Read)
	}
	return o
}

// nextBatch returns the longest prefix of a range of calls that can run as one batch: those with the same routing mode
// (forward or redirect) and envelope, before one whose permission was revoked. A KATA TRANSACTION over several slots is
// a batch of its own.
func (c *conn) nextBatch(w *workspace, from, to int) router.Batch {
	calls, envelopes, topology := w.calls[from:to], w.envelopes[from:to], w.topology
	e, n := envelopes[0], 1
	mode, alone := c.mode(&calls[0].Operation, e.options, topology), runsApart(&calls[0])
	for !alone && n < len(calls) && envelopes[n] == e &&
		c.mode(&calls[n].Operation, e.options, topology) == mode && !runsApart(&calls[n]) &&
		c.identity.stillPermits(&calls[n].Operation) {
		n++
	}
	o := c.options(mode, c.batchOrder(w), e, topology)
	o.Receiver = c.receiver()
	return c.caller.Batch(calls[:n], &o)
}

func runsApart(call *router.Call) bool {
	return call.Multi == router.NoMulti && isCrossSlotTxn(&call.Operation)
}

// run executes a range of the calls of w in order, and fills in their replies.
func (c *conn) run(w *workspace, from, to int) {
	defer c.limitSharedSync(w.calls[from:])
	admitted := c.replies.awaitCapacity(w.calls[from:to])
	for from < to {
		err, end := errUnread, to
		if admitted {
			err = c.recheck(&w.calls[from].Operation)
		}
		if err != nil {
			end = from + 1
		}
		batch := c.nextBatch(w, from, end)
		if err != nil {
			c.caller.Refuse(batch, err)
		} else {
			c.shareSyncBetween(batch.Calls, w.calls[from+len(batch.Calls):to], w.topology)
			w.publishes = w.publishes || c.shared != nil
			c.runBatch(c.server.ctx, batch)
		}
		if w.asksFrequency {
			c.estimateFrequencies(batch.Calls)
		}
		from += len(batch.Calls)
		// A postponed call runs later, from execute. The calls after it must not overtake it.
		if from < to && slices.ContainsFunc(batch.Calls, func(call router.Call) bool { return call.Postponed() }) {
			for ; from < to; from++ {
				w.calls[from].Postpone()
			}
		}
	}
}

// finishBatch does the bookkeeping once the calls of w have their replies: KATA LAST, command statistics, CLIENT LIST,
// the slow log and activity samples.
func (c *conn) finishBatch(w *workspace) {
	if c.server.clustered() {
		c.redirected.record(w.calls, w.envelopes, w.topology) // to recognize a client that reads from followers
	}
	// Replies may redirect to nodes that only a newer topology knows.
	w.executed, w.topology = true, c.server.config.Backend.Topology()
	last := &w.calls[len(w.calls)-1]
	c.reads.recordServed(last)
	c.status.lastCommand.Store(monitoring.ClientSpec(last))
	c.meter.Finish(&w.tally, w.calls)
}

// runAlone executes the request as one call, or with atomic as a cross-shard transaction of several, and returns the
// result. run executes the batch. [request.finish] keeps the statistics.
func (r *request) runAlone(
	calls []router.Call, atomic *router.Atomic, e envelope, run func(context.Context, router.Batch),
) *router.Call {
	var batch router.Batch
	attempt := func() {
		err := errUnread
		if r.replies.awaitCapacity(calls) {
			err = r.recheckRequest()
		}
		var o dispatch.Options
		if atomic == nil {
			o = r.options(r.mode(&calls[0].Operation, e.options, r.Topology), r.order(r.Topology), e, r.Topology)
		} else {
			o = r.options(router.Forward, r.order(r.Topology), e, r.Topology)
			o.Atomic, o.Read = atomic, katakv.Consistency{}
		}
		if batch = r.caller.Batch(calls, &o); err != nil {
			r.caller.Refuse(batch, err)
		} else {
			run(r.server.ctx, batch)
		}
	}
	if attempt(); atomic == nil {
		r.holdReplies(calls, attempt)
	} else {
		calls = make([]router.Call, 1)
		batch.FoldInto(&calls[0])
		r.replies.hold(&calls[0].Reply)
	}
	r.limitSharedSync(calls)
	r.reads.recordServed(&calls[0])
	return &calls[0]
}

// runAtomically is runAlone for a transaction, which first waits for the end of CLIENT PAUSE. The reply is an error, an
// array, or nil if a watched key has changed.
func (r *request) runAtomically(calls []router.Call, atomic *router.Atomic, e envelope) *router.Call {
	if !r.awaitPauseFor(calls...) {
		r.closing = true
		return failedCall(errStopping)
	}
	return r.runAlone(calls, atomic, e, r.runBatch)
}

func failedCall(err *katakv.Error) *router.Call { return &router.Call{Reply: command.ErrorReply(err)} }

// Forward executes operations whose replies a handler uses itself. They run in parallel, and are never redirected. It
// implements [fanout.Conn].
func (r *request) Forward(calls []router.Call) {
	r.runBatch(r.server.ctx, r.caller.Batch(calls, &dispatch.Options{}))
	r.limitSharedSync(calls)
}

// mode returns whether an operation is forwarded to the leader or answered with a redirect. The plain port forwards
// everything. The cluster port redirects, except for reads of slots of which this node has a replica: it answers them
// itself if the connection is READONLY, if readsFollower recognizes a client that reads from followers, or if KATA WITH
// allows any replica. After KATA CROSSSLOT ON it forwards transactions, and commands on several slots.
func (c *conn) mode(op *command.Operation, options *withOptions, topology *router.Topology) router.Mode {
	if op.NumKeys() == 0 && op.Spec.Flags.Has(command.SpecScript) {
		return router.Forward // a script without keys may run on any node
	}
	if c.crossSlotOn && (c.transaction.open || c.transaction.watched != nil || !op.OneSlot()) {
		return router.Forward
	}
	anywhere := c.readOnly || options != nil && !options.Default && options.Read.Anywhere()
	// The usual case, in which the port's own mode applies, needs no lookup of the shard.
	if !anywhere && c.redirected.shards == nil || op.Writes() || !c.server.clustered() {
		return c.server.config.Mode
	}
	shard, _ := topology.ShardAt(op.Slot())
	if !anywhere && (options != nil || !c.redirected.readsFollower(shard.ID, topology)) {
		return router.Redirect
	}
	for _, replica := range shard.Replicas {
		if replica.Node == topology.Self && replica.Votes() {
			return router.Forward
		}
	}
	return router.Redirect
}

func failedWith(call *router.Call, code katakv.Code) bool {
	return call.Reply.Kind == command.ReplyError && call.Reply.Err.Code == code
}
