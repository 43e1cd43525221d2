package replica

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// A follower lets committed entries wait and applies several at a time, which costs less, above all in the engine. A
// former leader applies them at once while clients still wait for the outcome of its proposals.
const (
	// lazyApplyBytes and lazyApplyEntries bound the entries that wait. They wait for one tick at most.
	lazyApplyBytes   = 256 << 10
	lazyApplyEntries = 64
)

// committed holds the committed entries that this replica has not applied yet.
type committed struct {
	messages []*raftpb.Message
	bytes    int
	entries  int
	due      bool // a tick has passed since they came
	// responses tell Raft what was applied in this pass. Finish delivers them.
	responses []*raftpb.Message
	large     largeEntry
}

// add buffers a Raft message with committed entries, which a follower applies in batches. It reports whether the buffer
// must be applied now: it is large enough, or has a membership change or a split.
func (c *committed) add(m *raftpb.Message) bool {
	urgent := false
	c.messages = append(c.messages, m)
	c.entries += len(m.GetEntries())
	for _, e := range m.GetEntries() {
		c.bytes += len(e.GetData())
		urgent = urgent || e.GetType() != raftpb.EntryNormal || layout.IsSplit(e.GetData()) // the new shard needs it
	}
	return urgent || c.bytes >= lazyApplyBytes || c.entries >= lazyApplyEntries
}

// take removes and returns the messages whose entries are to be applied now.
func (c *committed) take() []*raftpb.Message {
	messages := c.messages
	c.messages, c.bytes, c.entries, c.due = nil, 0, 0, false
	return messages
}

// handleApply receives committed entries from Raft. A follower buffers them, since applying several at a time is
// cheaper. They are applied to w at once if this replica leads, if clients wait for the outcome of its own proposals,
// or if a read waits for a later index.
func (r *Replica) handleApply(m *raftpb.Message, w *kv.Writer) error {
	if r.committed.add(m) || r.raft.leads || len(r.writes.proposals.numbered) > 0 ||
		r.reads.pending.waiting(r.raft.applied()) {
		return r.applyWaiting(w)
	}
	return nil
}

// applyWaiting applies all buffered committed entries to w. Requests are answered only by Finish, after the engine has
// committed w.
func (r *Replica) applyWaiting(w *kv.Writer) error {
	messages := r.committed.take()
	if len(messages) > 0 {
		// Readers under a read lease use no engine snapshot. They detect a concurrent change only by that lease, so it
		// must be gone before the engine can show any of these entries. Finish publishes the next one.
		r.Lease.withdrawReadLease()
		// Clients read from the leader, so only there is it worth caching the new values.
		w.ExpectReads(r.raft.leads && r.cfg.now().LoadTime == 0)
	}
	for _, m := range messages {
		for _, e := range m.GetEntries() {
			if err := r.applyEntry(e, w); err != nil {
				return fmt.Errorf("%v: apply entry %d of term %d: %w", r.raft.shard, e.GetIndex(), e.GetTerm(), err)
			}
		}
		r.committed.responses = append(r.committed.responses, m.GetResponses()...)
	}
	return nil
}

// applyEntry applies one committed Raft entry to w. It also resolves this replica's own proposals up to that entry: the
// one that is this entry gets its replies, and those that were overwritten get an error. Splits, audits and clock steps
// are entries too, and take effect here.
func (r *Replica) applyEntry(e *raftpb.Entry, w *kv.Writer) error {
	index, term := katakv.Index(e.GetIndex()), katakv.Term(e.GetTerm())
	if e.GetType() != raftpb.EntryNormal {
		return r.members.applyConf(e, w)
	}
	// Index and term identify an entry (Raft's log matching). So a proposal has taken effect exactly if both match,
	// even if this replica has lost the leadership since.
	var mine *proposal
	for p, ok := r.writes.proposals.take(index, term); ok; p, ok = r.writes.proposals.take(index, term) {
		if p.index == index && p.term == term {
			mine = &p
			continue
		}
		// Another leader's entry has replaced this proposal in the log, so it never takes effect.
		r.writes.answered = p.refuse(r.raft.notLeader(), r.writes.answered)
	}
	r.markBusyIfLarge(e) // so that a slow apply does not count as a hang
	slots := r.raft.slots()
	effective, err := w.Apply(r.raft.state, index, term, e.GetData())
	if err != nil {
		return err
	}
	// The entry was a split. Blocked clients retry, since their keys may be in the new shard now.
	if r.raft.slots() != slots {
		r.Lease.ResetReadLease() // the old read lease would allow reads of slots that another shard has now
		r.writes.answered = r.writes.refuseWaits(
			katakv.Errorf(katakv.CodeTryAgain,
				"%v was split while the command was blocked: retry", r.raft.shard), r.writes.answered)
		r.writes.endEvaluating()
	}
	if r.raft.state.Audited() == index {
		if err := r.Audit.begin(index, w); err != nil {
			return err
		}
	}
	// The changed keys are collected for the invalidation of client-side caches.
	r.recordWritten(e)
	if len(e.GetData()) > 0 { // an empty entry has no stamp and stores no request ids
		r.recordClocks()
	}
	if effective && layout.IsClockStep(e.GetData()) {
		r.writes.steppedClock(index)
	}
	switch {
	case mine == nil:
	case !effective:
		r.writes.answered = mine.refuse(katakv.Errorf(katakv.CodeTryAgain,
			"%v was split; nothing was changed: retry", r.raft.shard), r.writes.answered)
	default:
		r.trace.applied(mine)
		// The replies were computed when the entry was proposed. They stay in answered until the engine has committed.
		r.writes.answered = mine.complete(r.writes.answered)
		r.events = append(r.events, mine.events...)
	}
	return nil
}

// Finish ends a pass; the core calls it after it has committed the writer, so the engine shows all applied entries. It
// releases the replies to writes, runs the reads that are ready, reports the applied entries to Raft, drops old log
// entries from memory and publishes the read lease.
//
// It has three phases. The first passes on what the pass has produced. The second tells Raft what is applied, and
// starts the work that depends on that: beginEvaluating comes first, because the following steps need its evaluator.
// The third takes Raft's messages, which the second may have added to, and publishes the lease last.
func (r *Replica) Finish(out *Output) {
	out.Completions = append(out.Completions, r.writes.answered...)
	clear(r.writes.answered)
	r.writes.answered = r.writes.answered[:0]
	out.Events = append(out.Events, takeAll(&r.events)...)
	r.writes.warmUpSweeps() // only an optimization, so a new leader may begin it a pass later
	out.WarmUps = append(out.WarmUps, takeAll(&r.writes.warmUps)...)
	if r.writes.evaluator != nil {
		out.Expired += r.writes.evaluator.TakeExpired()
		// An evaluator that has used up its budget of work ends the pass, so that the core handles other events.
		// EndPass renews the budget.
		out.Exhausted = out.Exhausted || r.writes.evaluator.Exhausted()
		r.writes.evaluator.EndPass()
	}
	if r.clocks.stepped != nil {
		out.ClockStep, r.clocks.stepped = r.clocks.stepped, nil
	}
	r.reportWritten(out)
	for _, m := range r.committed.responses {
		r.raft.step(m)
	}
	clear(r.committed.responses) // they refer to their entries
	r.committed.responses = r.committed.responses[:0]
	r.writes.beginEvaluating()
	r.writes.updateLimits(out)
	r.writes.startSearch(out)
	// While a Raft snapshot is being installed, the engine may hold the old state or the new one, so reads wait.
	if !r.Snapshots.installing {
		r.reads.run(out)
	}
	for _, m := range takeAll(&r.raft.outbox) {
		// Raft lets a candidate ask for votes before its own term is on disk, since its own vote does not count until
		// then. That is not safe: elected by the others, it could lead, crash, forget the term, and be elected in the
		// same term again by the same votes, with another log. So requests for votes wait for the disk.
		if m.GetType() == raftpb.MsgVote {
			r.Election.countRequest(m)
			r.await([]*raftpb.Message{m}, out)
			continue
		}
		out.Messages = append(out.Messages, Outgoing{Shard: r.raft.shard, Message: m})
	}
	out.Reconfigured = append(out.Reconfigured, takeAll(&r.members.reconfigured)...)
	r.Audit.emitResults(out)
	r.Retention.maintain(out)
	r.trace.endPass(out)
	// The read lease is published before the core hands out this pass's replies. So a client that reads after its write
	// finds one that includes the write, or none.
	r.Lease.publishReadLease(&r.clocks.keys)
}
