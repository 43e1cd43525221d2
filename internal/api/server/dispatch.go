package server

import (
	"context"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// A connection passes calls to its [dispatch.Caller] in three forms:
//
//	commands of a pipeline, also traced ones and complete MULTIs  driver.start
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
			batch.Refuse(err)
			r.recordFailure(batch.Calls, batch.Order)
		} else {
			run(r.server.ctx, batch)
		}
	}
	attempt()
	if atomic != nil {
		calls = make([]router.Call, 1)
		batch.FoldInto(&calls[0])
		r.replies.hold(&calls[0].Reply)
	} else if r.holdReplies(calls) {
		attempt()
		r.keepReplies(calls)
	}
	r.limitSharedSync(calls)
	r.reads.recordServed(&calls[0])
	return &calls[0]
}

// runAtomically is runAlone for a transaction, which first waits for the end of CLIENT PAUSE. The reply is an error, an
// array, or nil if a watched key has changed.
func (r *request) runAtomically(calls []router.Call, atomic *router.Atomic, e envelope) *router.Call {
	if !r.awaitAdmission(candidate{calls: calls, writes: router.AnyWrites(calls)}) {
		return failedCall(errStopping)
	}
	return r.runAlone(calls, atomic, e, r.runBatch)
}

// runBatch executes a batch of a handler, and waits for its replies.
func (r *request) runBatch(ctx context.Context, batch router.Batch) {
	if r.overtakesFailedWrite(&batch) {
		batch.Refuse(pipeline.ErrSkipped)
		return
	}
	r.joinSharedSync(&batch)
	r.caller.Run(ctx, batch)
	r.recordFailure(batch.Calls, batch.Order)
}

func refuse(calls []router.Call, err *katakv.Error) { (&router.Batch{Calls: calls}).Refuse(err) }

func anyPostponed(calls []router.Call) bool {
	for i := range calls {
		if calls[i].Postponed() {
			return true
		}
	}
	return false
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
	if !c.server.clustered() {
		return router.Forward
	}
	return c.modeAtClusterPort(op, options, topology)
}

func (c *conn) modeAtClusterPort(op *command.Operation, options *withOptions, topology *router.Topology) router.Mode {
	if op.NumKeys() == 0 && op.Spec.Flags.Has(command.SpecScript) {
		return router.Forward // a script without keys may run on any node
	}
	if c.crossSlotOn && (c.transaction.open || c.transaction.watched != nil || !op.OneSlot()) {
		return router.Forward
	}
	anywhere := c.readOnly || options != nil && !options.Default && options.Read.Anywhere()
	// The usual case needs no lookup of the shard.
	if !anywhere && c.redirected.shards == nil || op.Writes() {
		return router.Redirect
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
