package server

import (
	"context"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// submitter passes the calls of a connection to the node. They come in three forms:
//
//	commands of a pipeline, also traced ones and complete MULTIs  dispatcher.run, driver.handOver
//	a command that runs alone: EXEC, BLPOP, MOVE                  request.runAlone
//	the operations of a handler: KEYS, SCAN, MIGRATE              request.Forward
type submitter struct {
	dispatch.Caller
	sequencer interface {
		RefusesWrites() bool
		WriteFailed()
	}
	output *output
}

// runBatch executes a batch of a handler, and waits for its replies.
func (s *submitter) runBatch(ctx context.Context, batch *router.Batch) {
	admitted := s.admit(batch)
	if admitted {
		s.Run(ctx, *batch)
		s.recordFailure(batch.Calls, batch.Order)
	}
}

// admit prepares a batch of a handler, or refuses it.
func (s *submitter) admit(batch *router.Batch) bool {
	if s.overtakesFailedWrite(batch) {
		batch.Refuse(pipeline.ErrSkipped)
		return false
	}
	s.output.joinSharedSync(batch)
	return true
}

// overtakesFailedWrite reports whether a batch must be refused. Package pipeline keeps the order within a batch, and
// the sequencer that between batches.
func (s *submitter) overtakesFailedWrite(batch *router.Batch) bool {
	return s.sequencer.RefusesWrites() && batch.Order.AcrossShards() && router.AnyWrites(batch.Calls)
}

// recordFailure tells the sequencer if a write among answered calls has failed.
func (s *submitter) recordFailure(calls []router.Call, order router.Order) {
	if order.AcrossShards() && pipeline.Interrupted(calls) {
		s.sequencer.WriteFailed()
	}
}

// runAlone executes the request as one call, or with atomic as a cross-shard transaction of several, and returns the
// result. run executes the batch. [request.finish] keeps the statistics.
func (r *request) runAlone(
	calls []router.Call, atomic *router.Atomic, e envelope, run func(context.Context, *router.Batch),
) *router.Call {
	batch := r.attempt(calls, atomic, e, run)
	if atomic == nil {
		dropped := r.output.holdReplies(calls)
		if dropped { // a read has waited for the budget without its reply
			r.attempt(calls, nil, e, run)
			r.output.keepReplies(calls)
		}
	}
	return r.resultOf(batch)
}

// resultOf returns the result of an answered batch of [request.runAlone], and clears the batch.
func (r *request) resultOf(batch *router.Batch) *router.Call {
	calls := batch.Calls
	if batch.Atomic != nil {
		calls = make([]router.Call, 1)
		batch.FoldInto(&calls[0])
		r.output.replies.hold(&calls[0].Reply)
	}
	*batch = router.Batch{} // the workspace must not keep the replies alive
	r.limitSharedSync(calls)
	r.routing.reads.recordServed(&calls[0])
	return &calls[0]
}

// attempt executes the calls of [request.runAlone] once. It refuses them if the budget has no room for their replies,
// or if the user has lost the permission.
func (r *request) attempt(
	calls []router.Call, atomic *router.Atomic, e envelope, run func(context.Context, *router.Batch),
) *router.Batch {
	refusal := errUnread
	hasRoom := r.output.replies.awaitCapacity(calls)
	if hasRoom {
		refusal = r.recheckRequest()
	}
	mode := router.Forward
	if atomic == nil {
		mode = r.routing.mode(&calls[0].Operation, e.options, r.Topology)
	}
	o := r.routing.options(mode, r.routing.order(r.Topology), e, r.Topology)
	if atomic != nil {
		o.Atomic, o.Read = atomic, katakv.Consistency{}
	}
	batch := &r.w.running // the calls before the request have their replies
	r.submitter.SetBatch(batch, calls, &o)
	if refusal != nil {
		batch.Refuse(refusal)
		r.submitter.recordFailure(batch.Calls, batch.Order)
		return batch
	}
	run(r.server.ctx, batch)
	return batch
}

// runAtomically is runAlone for a transaction, which first waits for the end of CLIENT PAUSE. The reply is an error, an
// array, or nil if a watched key has changed.
func (r *request) runAtomically(calls []router.Call, atomic *router.Atomic, e envelope) *router.Call {
	if !r.obligations.awaitAdmission(r.w, candidate{calls: calls, writes: router.AnyWrites(calls)}) {
		return failedCall(errStopping)
	}
	return r.runAlone(calls, atomic, e, r.submitter.runBatch)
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
	r.submitter.runBatch(r.server.ctx, new(r.submitter.Batch(calls, &dispatch.Options{})))
	r.limitSharedSync(calls)
}

func failedWith(call *router.Call, code katakv.Code) bool {
	return call.Reply.Kind == command.ReplyError && call.Reply.Err.Code == code
}
