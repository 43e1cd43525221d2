package server

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/api/server/sequencer"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// dispatcher runs the calls of a batch, and charges their replies to the node's budget.
//
// The calls start in groups, one after the other. A group is what one [router.Batch] can express: its calls have the
// same routing mode (forward or redirect) and envelope. Most batches are one group.
type dispatcher struct {
	server    *Server
	sequencer *sequencer.Sequencer
	stats     *statistics
	identity  *identity
	routing   *routing
	submitter *submitter
	output    *output
}

// prepareAll makes all calls the running group, for a caller that starts it. It returns false if they need
// [dispatcher.run] instead. It does not block.
func (d *dispatcher) prepareAll(w *workspace) bool {
	if d.identity.mayHaveChanged() || d.output.link.repliesLost || runsApart(&w.calls[0]) {
		return false
	}
	d.prepareGroup(w)
	return len(w.running.Calls) == len(w.calls) && !d.submitter.overtakesFailedWrite(&w.running)
}

// run executes or refuses the first group of the due calls, and waits for its replies.
func (d *dispatcher) run(w *workspace) {
	d.sequencer.Started()
	due := d.sequencer.Due()
	calls, group := w.calls[due.From:due.To], &w.running
	refused, reason := d.check(calls)
	if reason != nil {
		d.submitter.SetBatch(group, refused, &dispatch.Options{Order: d.routing.order(w.topology)})
		group.Refuse(reason)
		return
	}
	d.prepareGroup(w)
	if d.submitter.overtakesFailedWrite(group) {
		group.Refuse(pipeline.ErrSkipped)
		group.Order = router.Unordered // so that it counts as no new failure
		return
	}
	d.output.shareSyncBetween(group.Calls, calls[len(group.Calls):], w.topology)
	d.output.joinSharedSync(group)
	w.publishes = w.publishes || d.output.shared != nil // the encoder then publishes the messages of scripts
	d.submitter.Run(d.server.ctx, *group)
}

// check waits until the budget has room for the replies of calls, and checks the permission for the first one again. If
// either fails, or nobody would see their result, it returns the calls that must be refused.
func (d *dispatcher) check(calls []router.Call) (refused []router.Call, reason *katakv.Error) {
	if d.output.link.repliesLost && !slices.ContainsFunc(calls, hasEffect) {
		return calls, router.ErrGone // so the connection ends sooner, and returns its memory
	}
	if d.sequencer.Attempt() == sequencer.AfterPostponement {
		d.output.replies.release() // connections that waited for capacity while holding some could deadlock
	}
	hasRoom := d.output.replies.awaitCapacity(calls)
	if !hasRoom {
		return calls, errUnread
	}
	denial := d.identity.recheck(&calls[0].Operation)
	if denial != nil {
		return calls[:1], denial
	}
	return nil, nil
}

// hasEffect reports whether a call does more than reply. Even a read-only script may publish messages.
func hasEffect(call router.Call) bool {
	return call.Operation.Writes() || call.Operation.MayHaveScripts()
}

// prepareGroup sets w.running to the first group of the due calls. That also ends before a call whose permission was
// revoked, which [dispatcher.check] then finds.
func (d *dispatcher) prepareGroup(w *workspace) {
	due := d.sequencer.Due()
	first, e := &w.calls[due.From], w.envelopes[due.From]
	mode := d.routing.mode(&first.Operation, e.options, w.topology)
	end := due.From + 1
	for alone := runsApart(first); !alone && end < due.To; end++ {
		next := &w.calls[end]
		sameOptions := w.envelopes[end] == e && d.routing.mode(&next.Operation, e.options, w.topology) == mode
		if !sameOptions || runsApart(next) || !d.identity.stillPermits(&next.Operation) {
			break
		}
	}
	o := d.routing.options(mode, d.routing.order(w.topology), e, w.topology)
	o.Receiver, o.Probes = d.output.receiver(), true
	d.submitter.SetBatch(&w.running, w.calls[due.From:end], &o)
	if !w.writes { // otherwise the loan would be held while the writes wait
		w.running.Loan = &d.output.replies.loan
	}
}

// runsApart reports whether a call is a group of its own, as a KATA TRANSACTION over several slots is.
func runsApart(call *router.Call) bool {
	return call.Multi == router.NoMulti && isCrossSlotTxn(&call.Operation)
}

// complete tells the sequencer that the running group has its replies. It does not block.
func (d *dispatcher) complete(w *workspace) {
	group := &w.running
	if w.writes {
		d.submitter.recordFailure(group.Calls, group.Order)
	}
	d.sequencer.Completed(sequencer.Completion{Calls: len(group.Calls), AnyPostponed: anyPostponed(group.Calls)})
}

// postpone performs [sequencer.Postpone].
func (d *dispatcher) postpone(w *workspace) {
	due := d.sequencer.Due()
	for i := due.From; i < due.To; i++ {
		w.calls[i].Postpone()
	}
	d.sequencer.Postponed()
}

// reserve charges the replies that are not encoded yet to the node's budget. If that is exhausted, reads drop their
// replies while they wait for a share. They then run again, and come here a second time with that share.
func (d *dispatcher) reserve(w *workspace) sequencer.Reservation {
	calls := w.unanswered()
	if d.output.cannotWithhold(calls) {
		return sequencer.NeedsSync // before anything is counted, because Reserve is repeated after the sync
	}
	if w.asksFrequency {
		d.estimateFrequencies(calls)
	}
	d.countBatch(w)
	if d.sequencer.Attempt() == sequencer.AfterDrop {
		d.output.keepReplies(calls)
		return sequencer.Covered
	}
	if d.output.replies.holdSmall(calls) {
		return sequencer.Covered
	}
	dropped := d.output.holdReplies(calls)
	if dropped {
		return sequencer.Dropped
	}
	return sequencer.Covered
}

// tryReserve is reserve for the usual case, which does not block: the replies are final and small, and fit into the
// budget. Otherwise it does nothing, and returns false.
func (d *dispatcher) tryReserve(w *workspace) (covered bool) {
	final := !w.asksFrequency && d.output.shared == nil
	if !final || !d.output.replies.holdSmall(w.unanswered()) {
		return false
	}
	d.countBatch(w)
	return true
}

// countBatch does the bookkeeping once the calls have their replies: KATA LAST, command statistics, CLIENT LIST, the
// slow log and activity samples. Only the first attempt counts.
func (d *dispatcher) countBatch(w *workspace) {
	if d.sequencer.Attempt() != sequencer.First {
		d.stats.meter.Restart()
		return
	}
	if d.routing.clustered {
		d.routing.redirected.record(w.calls, w.envelopes, w.topology) // to recognize a client that reads from followers
	}
	w.topology = d.server.config.Backend.Topology() // replies may redirect to nodes that only a newer one knows
	last := &w.calls[len(w.calls)-1]
	d.routing.reads.recordServed(last)
	d.stats.status.lastCommand.Store(monitoring.ClientSpec(last))
	d.stats.meter.Finish(&w.tally, w.calls)
}

var frequencySpec, _ = command.Resolve([][]byte{[]byte("object"), []byte("freq"), nil})

// estimateFrequencies answers OBJECT FREQ from the hub's samples where the shard keeps no LFU counters.
func (d *dispatcher) estimateFrequencies(calls []router.Call) {
	for i := range calls {
		if op := &calls[i].Operation; op.Spec == frequencySpec && keyspace.LacksAccessStats(&calls[i].Reply) {
			calls[i].Reply = command.IntReply(d.server.config.Activity.Frequency(d.server.ctx, op.DB, op.Key(0)))
		}
	}
}
