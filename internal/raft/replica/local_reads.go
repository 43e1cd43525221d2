package replica

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/kv"
)

// readWait is how long a read waits here until this replica can answer it. Then the read goes to the leader. A follower
// hears of a commit within two heartbeats; if it is further behind, the leader answers sooner.
const readWait = 400 * time.Millisecond

// statusWait is how long a leader holds back the status of its shard for a caller that waits for a change. It is
// shorter than any router's timeout.
const statusWait = 250 * time.Millisecond

// submitLocal accepts a read that any replica may answer.
func (r *Replica) submitLocal(req *Request) {
	q := read{Request: req, until: r.now().Monotonic + readWait}
	if req.Read.Level == katakv.LevelStrong {
		r.reads.queue = append(r.reads.queue, q)
		return
	}
	r.reads.local = append(r.reads.local, q)
}

// runReads answers the reads that may run now. The engine must hold everything that was applied. While a snapshot is
// being installed, reads wait, since nobody can say what the engine holds.
//
// Invariant: the engine's state of this shard changes only in Collect and in an installation. So everything that one
// request reads here is from one moment, and belongs to the replica and the slots that r.state names.
func (r *Replica) runReads(out *Output) {
	if r.snapshots.installing {
		return
	}
	applied := r.state.Meta().Applied
	showing := r.reads.showing
	r.reads.showing = nil
	for _, q := range slices.Concat(showing, r.reads.ready(applied), r.waits.takeWoken(applied)) {
		if q.prepared != nil && q.prepared.index > applied {
			r.reads.showing = append(r.reads.showing, q)
			continue
		}
		r.answerRead(q, out)
	}
	held := r.reads.awaitingStatus
	r.reads.awaitingStatus = nil
	for _, q := range held {
		r.answerRead(q, out)
	}
	if len(r.reads.awaitingParts) > 0 && applied != r.reads.checkedAt {
		again := r.reads.awaitingParts
		r.reads.awaitingParts = nil
		for _, q := range again {
			r.answerRead(q, out)
		}
	}
	if len(r.reads.behind) > 0 && applied != r.reads.checkedAt {
		again := r.reads.behind
		r.reads.behind = nil
		for _, q := range again {
			r.answerOrWait(q, applied, out)
		}
	}
	r.reads.checkedAt = applied
	before := len(r.reads.behind)
	for _, q := range r.reads.local {
		r.answerOrWait(q, applied, out)
	}
	clear(r.reads.local)
	r.reads.local = r.reads.local[:0]
	if len(r.reads.behind) > before {
		// Begin a round: the leader then sends heartbeats, which tell this replica the commit index sooner than it
		// would hear of it otherwise.
		r.reads.refresh = true
	}
}

// answerOrWait answers a read below LevelStrong, or lets it wait if the state is too old for it.
func (r *Replica) answerOrWait(q read, applied katakv.Index, out *Output) {
	switch {
	case q.Read.Level == katakv.LevelSession && applied < q.Index:
		r.reads.behind = append(r.reads.behind, q)
		r.traceBehind(q.Request, q.Index)
	case q.Read.Level == katakv.LevelBounded && !r.reads.fresh.within(r.now().Monotonic, q.Read.Bound):
		r.reads.queue = append(r.reads.queue, q)
	default:
		if q.Read.Level == katakv.LevelBounded && !r.reads.fresh.within(r.now().Monotonic, q.Read.Bound/2) {
			r.reads.refresh = true // half the bound is used up: learn of a fresher state before later reads must wait
		}
		r.answerRead(q, out)
	}
}

// answerRead answers a read from the present state. A read that takes long leaves the core as a [Count], and one that
// needs a later clock is evaluated like a write.
func (r *Replica) answerRead(q read, out *Output) {
	done := Completion{Request: q.Request, Index: r.state.Meta().Applied, Consistency: q.Read.Level}
	if q.prepared != nil {
		// A read at a lower level that has waited for a locked key was answered as a strong one.
		done.Index, done.Replies, done.Consistency = q.prepared.index, q.prepared.replies, katakv.LevelStrong
		r.reads.preparedBytes -= q.prepared.bytes
		r.trace(q.Request, journey.Step{Kind: journey.Read, Index: done.Index})
		out.Completions = append(out.Completions, done)
		return
	}
	if q.Read.Level != katakv.LevelStrong {
		done.Age = r.reads.fresh.age(r.now().Monotonic)
	}
	if q.Read.Level == katakv.LevelBounded && !r.reads.fresh.within(r.now().Monotonic, q.Read.Bound) {
		out.Completions = append(out.Completions, r.referToLeader(q))
		return
	}
	if err := r.state.CheckSlots(q.Operations); err != nil {
		out.Completions = append(out.Completions, Completion{Request: q.Request, Err: err})
		return
	}
	if q.needsLeader && r.leads {
		r.evaluateRead(q, out)
		return
	}
	if step, ok := snapshotStepOf(q.Request); ok {
		r.answerSnapshotStep(q, step, done, out)
		return
	}
	if r.awaitParts(q, out) {
		return
	}
	if Long(q.Operations) {
		out.Counts = append(out.Counts, r.count(q, done))
		return
	}
	if len(q.Operations) == 1 && q.Operations[0].AsksLeader() && r.leads {
		reply, final := r.answerStatus(&q.Operations[0])
		if !final && r.awaitStatus(q) {
			return
		}
		done.Replies = []command.Reply{reply}
	} else {
		done.Replies = r.state.ReadAll(
			r.cfg.Engine, q.Operations, r.clocks.keys.highest(r.now()), q.Read.Level == katakv.LevelStrong)
		if slices.ContainsFunc(done.Replies, needsLeader) {
			r.evaluateRead(q, out)
			return
		}
		if slices.ContainsFunc(done.Replies, takesTooLong) {
			done.Replies = nil
			out.Counts = append(out.Counts, r.count(q, done))
			return
		}
	}
	if r.awaitEntries(q, done.Replies, out) {
		return
	}
	r.trace(q.Request, journey.Step{Kind: journey.Read, Index: done.Index})
	out.Completions = append(out.Completions, done)
}

// needsLeader reports whether a read was not answered because it needs a later clock, or a transaction has locked a
// key: see [kv.NeedsLeader].
func needsLeader(reply command.Reply) bool { return kv.NeedsLeader(&reply) }

// takesTooLong reports whether a read was stopped because it would delay others: see [kv.TakesTooLong].
func takesTooLong(reply command.Reply) bool { return kv.TakesTooLong(&reply) }

// evaluateRead handles a read that meets a key which may have expired since the last entry, or which a transaction has
// locked. The leader evaluates the read like a write, which moves the shard's clock if that makes a difference, and
// waits for locked keys. A follower sends the read to the leader.
func (r *Replica) evaluateRead(q read, out *Output) {
	if r.leads {
		r.proposals.queue = append(r.proposals.queue, q.Request)
		return
	}
	out.Completions = append(out.Completions, r.referToLeader(q))
}

// answerStatus answers an operation that asks for something that only a leader knows: the status or the audit of the
// shard, or its slots at the end of a hold. final is false if the caller wants to wait for another status.
func (r *Replica) answerStatus(op *command.Operation) (reply command.Reply, final bool) {
	switch {
	case internode.AsksAudit(op):
		report := r.auditReport()
		return report.Reply(), true
	case internode.ResumesWrites(op):
		r.ResumeWrites()
		return command.SlotRangeReply(r.Slots()), true
	}
	status := r.shardStatus()
	return status.Reply(), status.Satisfies(op)
}

// awaitStatus makes a read wait for another status of the shard. It returns false if the read has waited long enough.
func (r *Replica) awaitStatus(q read) bool {
	now := r.now().Monotonic
	if q.until == 0 {
		q.until = now + statusWait
	}
	if now >= q.until {
		return false
	}
	r.reads.awaitingStatus = append(r.reads.awaitingStatus, q)
	return true
}

// referToLeader returns the completion that sends a read to the leader.
func (r *Replica) referToLeader(q read) Completion {
	r.trace(q.Request, journey.Step{Kind: journey.TooSlow})
	return Completion{Request: q.Request, Err: katakv.Errorf(katakv.CodeNotLeader,
		"%v of %v cannot answer a read at level %v in time, leader %v: ask there", r.id, r.shard, q.Read, r.leader)}
}
