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

// add adds a message with entries, and reports whether everything must be applied now.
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

// handleApply takes committed entries from Raft. It applies them to w, or lets them wait if this replica follows and
// nobody needs them.
func (r *Replica) handleApply(m *raftpb.Message, w *kv.Writer) error {
	if r.committed.add(m) || r.raft.leads || len(r.writes.proposals.numbered) > 0 ||
		r.reads.pending.waiting(r.raft.applied()) {
		return r.applyWaiting(w)
	}
	return nil
}

// applyWaiting applies all committed entries to w. Callers are answered by Finish, after the engine has committed.
func (r *Replica) applyWaiting(w *kv.Writer) error {
	messages := r.committed.take()
	if len(messages) > 0 {
		// Readers outside the core use no engine snapshot. They detect a concurrent change only by the read lease, so
		// it must be gone before the engine can show any of these entries. Finish publishes the next one.
		r.Lease.withdrawReadLease()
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

// applyEntry applies one entry to w, and prepares the answers of the proposals whose fate it decides.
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
	r.markBusyIfLarge(e)
	slots := r.raft.slots()
	effective, err := w.Apply(r.raft.state, index, term, e.GetData())
	if err != nil {
		return err
	}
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

// Finish ends a pass; the core calls it after it has committed the writer. It answers callers, runs reads, tells Raft
// what was applied and drops old log entries from memory.
func (r *Replica) Finish(out *Output) {
	out.Completions = append(out.Completions, r.writes.answered...)
	clear(r.writes.answered)
	r.writes.answered = r.writes.answered[:0]
	out.Events = append(out.Events, takeAll(&r.events)...)
	if r.writes.evaluator != nil {
		out.Expired += r.writes.evaluator.TakeExpired()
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
	r.committed.responses = r.committed.responses[:0]
	r.writes.beginEvaluating()
	r.writes.followLimits(out)
	// During an installation nobody can say what the engine holds, so reads wait.
	if !r.Snapshots.installing {
		r.reads.run(out)
	}
	for _, m := range takeAll(&r.raft.outbox) {
		out.Messages = append(out.Messages, Outgoing{Shard: r.raft.shard, Message: m})
	}
	out.Reconfigured = append(out.Reconfigured, takeAll(&r.members.reconfigured)...)
	r.Audit.handOut(out)
	r.trimWindow()
	r.trace.endPass(out)
	// The read lease is published before the core hands out this pass's replies. So a client that reads after its write
	// finds one that includes the write, or none.
	r.Lease.publishReadLease(&r.clocks.keys)
}

// trimWindow keeps the window within its budget. It keeps the entries after snapshots a little longer, so that their
// receivers can continue with the log. Entries that all members have may take only a small part of the budget.
func (r *Replica) trimWindow() {
	limit := r.raft.applied()
	if needed := r.Snapshots.neededAfter(); r.raft.window.bytes < windowSlack*r.cfg.WindowBytes {
		limit = needed
	}
	r.raft.window.trim(uint64(limit), max(r.cfg.WindowBytes, r.windowLimit))
	if budget := r.cfg.WindowBytes / commonShare; r.raft.window.bytes > budget {
		r.raft.updateCommonIndex()
		r.raft.window.trimCommon(uint64(limit), budget)
	}
}
