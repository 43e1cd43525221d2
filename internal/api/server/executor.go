package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/api/server/sequencer"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// executor runs the calls of a batch, and charges their replies to the port's budget.
//
// The calls start in groups, one after the other. A group is what one [router.Batch] can express: its calls have the
// same routing mode (forward or redirect) and envelope. Most batches are one group.
type executor struct {
	server    *Server
	sequencer *sequencer.Sequencer
	stats     *statistics
	identity  *identity
	routing   *routing
	submitter *submitter
	output    *output
}

// prepareAll makes all calls the running group, for a caller that starts it. It returns false if they need
// [executor.run] instead. It does not block.
func (x *executor) prepareAll(w *workspace) bool {
	if x.identity.mayHaveChanged() || runsApart(&w.calls[0]) {
		return false
	}
	x.prepareGroup(w)
	return len(w.running.Calls) == len(w.calls) && !x.submitter.overtakesFailedWrite(&w.running)
}

// run executes or refuses the first group of the due calls, and waits for its replies.
func (x *executor) run(w *workspace) {
	x.sequencer.Started()
	due := x.sequencer.Due()
	calls, group := w.calls[due.From:due.To], &w.running
	refused, reason := x.check(calls)
	if reason != nil {
		x.submitter.SetBatch(group, refused, &dispatch.Options{Order: x.order(w)})
		group.Refuse(reason)
		return
	}
	x.prepareGroup(w)
	if x.submitter.overtakesFailedWrite(group) {
		group.Refuse(pipeline.ErrSkipped)
		group.Order = router.Unordered // so that it counts as no new failure
		return
	}
	x.output.shareSyncBetween(group.Calls, calls[len(group.Calls):], w.topology)
	x.output.joinSharedSync(group)
	w.publishes = w.publishes || x.output.shared != nil // the encoder then publishes the messages of scripts
	x.submitter.Run(x.server.ctx, *group)
}

// check waits until the budget has room for the replies of calls, and checks the permission for the first one again. If
// either fails, it returns the calls that must be refused.
func (x *executor) check(calls []router.Call) (refused []router.Call, reason *katakv.Error) {
	if x.sequencer.Attempt() == sequencer.AfterPostponement {
		x.output.replies.release() // connections that waited for capacity while holding some could deadlock
	}
	hasRoom := x.output.replies.awaitCapacity(calls)
	if !hasRoom {
		return calls, errUnread
	}
	return calls[:1], x.identity.recheck(&calls[0].Operation)
}

// prepareGroup sets w.running to the first group of the due calls. That also ends before a call whose permission was
// revoked, which [executor.check] then finds.
func (x *executor) prepareGroup(w *workspace) {
	due := x.sequencer.Due()
	first, e := &w.calls[due.From], w.envelopes[due.From]
	mode := x.routing.mode(&first.Operation, e.options, w.topology)
	end := due.From + 1
	for alone := runsApart(first); !alone && end < due.To; end++ {
		next := &w.calls[end]
		sameOptions := w.envelopes[end] == e && x.routing.mode(&next.Operation, e.options, w.topology) == mode
		if !sameOptions || runsApart(next) || !x.identity.stillPermits(&next.Operation) {
			break
		}
	}
	o := x.routing.options(mode, x.order(w), e, w.topology)
	o.Receiver, o.Probes = x.output.receiver(), true
	x.submitter.SetBatch(&w.running, w.calls[due.From:end], &o)
}

// runsApart reports whether a call is a group of its own, as a KATA TRANSACTION over several slots is.
func runsApart(call *router.Call) bool {
	return call.Multi == router.NoMulti && isCrossSlotTxn(&call.Operation)
}

func (x *executor) order(w *workspace) router.Order {
	if x.sequencer.NeedsStrictOrder() {
		return router.OrderStrict
	}
	return x.routing.order(w.topology)
}

// complete tells the sequencer that the running group has its replies. It does not block.
func (x *executor) complete(w *workspace) {
	group := &w.running
	if w.writes {
		x.submitter.recordFailure(group.Calls, group.Order)
	}
	x.sequencer.Completed(sequencer.Completion{Calls: len(group.Calls), AnyPostponed: anyPostponed(group.Calls)})
}

// postpone performs [sequencer.Postpone].
func (x *executor) postpone(w *workspace) {
	due := x.sequencer.Due()
	for i := due.From; i < due.To; i++ {
		w.calls[i].Postpone()
	}
	x.sequencer.Postponed()
}

// reserve charges the replies that are not encoded yet to the port's budget. If that is exhausted, reads drop their
// replies while they wait for a share. They then run again, and come here a second time with that share.
func (x *executor) reserve(w *workspace) sequencer.Reservation {
	calls := w.unanswered()
	if x.output.cannotWithhold(calls) {
		return sequencer.NeedsSync
	}
	if w.asksFrequency {
		x.estimateFrequencies(calls)
	}
	x.countBatch(w)
	if x.sequencer.Attempt() == sequencer.AfterDrop {
		x.output.keepReplies(calls)
		return sequencer.Covered
	}
	if x.output.replies.areSmall(calls) {
		return sequencer.Covered
	}
	dropped := x.output.holdReplies(calls)
	if dropped {
		return sequencer.Dropped
	}
	return sequencer.Covered
}

// tryReserve is reserve for the usual case, which does not block: the replies are final, and need no share of the
// budget. Otherwise it does nothing, and returns false.
func (x *executor) tryReserve(w *workspace) (covered bool) {
	final := !w.asksFrequency && x.output.shared == nil
	if !final || !x.output.replies.areSmall(w.unanswered()) {
		return false
	}
	x.countBatch(w)
	return true
}

// countBatch does the bookkeeping once the calls have their replies: KATA LAST, command statistics, CLIENT LIST, the
// slow log and activity samples. Only the first attempt counts.
func (x *executor) countBatch(w *workspace) {
	if x.sequencer.Attempt() != sequencer.First {
		x.stats.meter.Restart()
		return
	}
	if x.routing.clustered {
		x.routing.redirected.record(w.calls, w.envelopes, w.topology) // to recognize a client that reads from followers
	}
	w.topology = x.server.config.Backend.Topology() // replies may redirect to nodes that only a newer one knows
	last := &w.calls[len(w.calls)-1]
	x.routing.reads.recordServed(last)
	x.stats.status.lastCommand.Store(monitoring.ClientSpec(last))
	x.stats.meter.Finish(&w.tally, w.calls)
}

var frequencySpec, _ = command.Resolve([][]byte{[]byte("object"), []byte("freq"), nil})

// estimateFrequencies answers OBJECT FREQ from the hub's samples where the shard keeps no LFU counters.
func (x *executor) estimateFrequencies(calls []router.Call) {
	for i := range calls {
		if op := &calls[i].Operation; op.Spec == frequencySpec && keyspace.LacksAccessStats(&calls[i].Reply) {
			calls[i].Reply = command.IntReply(x.server.config.Activity.Frequency(x.server.ctx, op.DB, op.Key(0)))
		}
	}
}
