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

// statusWait is the timeout of a long poll for the status of a shard. It is shorter than any router's timeout.
const statusWait = 250 * time.Millisecond

// readPath answers reads: it confirms the commit index, waits until that is applied, and reads the engine.
type readPath struct {
	cfg    *Config
	raft   *raftNode
	clocks *clocks
	lease  *Lease
	trace  *tracer
	writes *writePath // takes the reads that must be evaluated, and those of blocked clients
	// Some reads between nodes ask for the state of these components.
	pause   *WritePause
	pins    *pins
	audit   *Auditor
	members *membership

	pending reads
	// passBytes is the size of the replies of this pass, and postponed is set if reads wait for the next one.
	passBytes int
	postponed bool
}

// maxPassReplyBytes bounds a shard's replies to reads in one pass. No client gets any before the pass ends.
const maxPassReplyBytes = 8 << 20

func (r *readPath) isPassFull() bool { return r.passBytes >= r.cfg.scaled(maxPassReplyBytes) }

// takeAll empties a list and returns its elements. They may be added to the list again while the caller iterates.
func takeAll[T any](list *[]T) []T {
	all := *list
	*list = nil
	return all
}

// submitLocal queues a read that any replica may answer, for at most readWait; then it is sent to the leader. A strong
// read first needs a read index round. A read at a lower level is tried against the local state in this pass.
func (r *readPath) submitLocal(req *Request) {
	q := read{Request: req, until: r.cfg.now().Monotonic + readWait}
	if req.Read.Level == katakv.LevelStrong {
		r.pending.queue = append(r.pending.queue, q)
		return
	}
	r.pending.local = append(r.pending.local, q)
}

// run answers the reads that may run now, at the end of a pass: those whose read index is applied, and new ones below
// LevelStrong. It also retries the reads that wait for something else, such as a session's index or a transaction. The
// engine must hold everything that was applied.
//
// Invariant: the engine's state of this shard changes only in Collect and in an installation. So everything that one
// request reads here is from one moment, and belongs to the replica and the slots that r.raft.state names.
func (r *readPath) run(out *Output) {
	r.passBytes, r.postponed = 0, false
	applied := r.raft.applied()
	showing := takeAll(&r.pending.awaitingApply)
	for _, q := range slices.Concat(showing, r.pending.ready(applied), r.writes.waits.takeWoken(applied)) {
		// These replies were computed on top of pending writes, and must not be seen before those are applied.
		if r.awaitsProposals(q.Request) || q.prepared != nil && q.prepared.index > applied {
			r.pending.awaitingApply = append(r.pending.awaitingApply, q)
			continue
		}
		r.answerRead(q, out)
	}
	for _, q := range takeAll(&r.pending.awaitingStatus) {
		r.answerRead(q, out)
	}
	// These reads can proceed only after another entry was applied.
	if applied != r.pending.checkedAt {
		for _, q := range takeAll(&r.pending.awaitingTxns) {
			r.answerRead(q, out)
		}
		for _, q := range takeAll(&r.pending.behind) {
			r.answerOrWait(q, applied, out)
		}
	}
	r.pending.checkedAt = applied
	before := len(r.pending.behind)
	for _, q := range r.pending.local {
		r.answerOrWait(q, applied, out)
	}
	clear(r.pending.local)
	r.pending.local = r.pending.local[:0]
	if len(r.pending.behind) > before {
		// A new session read waits for an index. Begin a read index round: the leader then sends heartbeats, which
		// bring this replica the commit index sooner than it would arrive otherwise.
		r.pending.refresh = true
	}
}

// answerOrWait answers a read below LevelStrong from the local state, or queues it if that state is too stale. A
// session read waits until its index is applied. A bounded read waits for a read index round, which proves the state
// fresh again.
func (r *readPath) answerOrWait(q read, applied katakv.Index, out *Output) {
	switch {
	case q.Read.Level == katakv.LevelSession && applied < q.Index:
		r.pending.behind = append(r.pending.behind, q)
		r.trace.behind(q.Request, q.Index)
	case q.Read.Level == katakv.LevelBounded && !r.pending.fresh.within(r.cfg.now().Monotonic, q.Read.Bound):
		r.pending.queue = append(r.pending.queue, q)
	default:
		if q.Read.Level == katakv.LevelBounded && !r.pending.fresh.within(r.cfg.now().Monotonic, q.Read.Bound/2) {
			r.pending.refresh = true // half the bound is used up: learn of a fresher state before later reads must wait
		}
		r.answerRead(q, out)
	}
}

// answerRead executes a read that has passed its read barrier against the applied state, and adds the completion to
// out. Some reads take another path. One that takes long leaves the core as a [LongRead]. One that meets a locked or
// possibly expired key is evaluated like a write. Blocking reads, long polls for the shard's status, and scans that
// need a transaction's outcome are queued again.
func (r *readPath) answerRead(q read, out *Output) {
	done := Completion{Request: q.Request, Index: r.raft.applied(), Consistency: q.Read.Level}
	if q.forks {
		r.fork(q, out)
		return
	}
	if q.prepared != nil {
		r.answerPrepared(q, done, out)
		return
	}
	if q.Read.Level != katakv.LevelStrong {
		done.Age = r.pending.fresh.age(r.cfg.now().Monotonic)
	}
	// Even after a read index round the state may be too stale, if the round took longer than the bound.
	if q.Read.Level == katakv.LevelBounded && !r.pending.fresh.within(r.cfg.now().Monotonic, q.Read.Bound) {
		out.Completions = append(out.Completions, r.referToLeader(q))
		return
	}
	if err := r.raft.state.CheckSlots(q.Operations); err != nil {
		out.refuse(q.Request, err)
		return
	}
	if q.needsLeader && r.raft.leads {
		r.evaluateRead(q, out)
		return
	}
	if step, ok := snapshotStepOf(q.Request); ok {
		r.answerSnapshotStep(q, step, done, out)
		return
	}
	step, isPinStep := pinStepOf(q.Request)
	if isPinStep {
		r.answerPinStep(q, step, done, out)
		return
	}
	if r.awaitDecisions(q, out) {
		return
	}
	if Long(q.Operations) {
		out.LongReads = append(out.LongReads, r.longRead(q, done))
		return
	}
	if len(q.Operations) == 1 && q.Operations[0].AsksLeader() && r.raft.leads {
		reply, final := r.answerStatus(&q.Operations[0])
		if !final && r.longPollStatus(q) {
			return
		}
		done.Replies = []command.Reply{reply}
	} else if r.isPassFull() && !q.waits() {
		r.pending.awaitingApply = append(r.pending.awaitingApply, q)
		r.postponed, out.Exhausted = true, true
		return
	} else {
		latest, strong := r.clocks.keys.highest(r.cfg.now()), q.Read.Level == katakv.LevelStrong
		done.Replies = r.raft.state.ReadAll(r.cfg.readerFor(q), q.Operations, latest, strong, q.seed)
		if slices.ContainsFunc(done.Replies, needsWarmUp) {
			out.WarmUps = append(out.WarmUps, newWarmUp(q.Request, r.raft.state.WarmUpReads(q.Operations, latest)))
			return
		}
		if slices.ContainsFunc(done.Replies, needsLeader) {
			r.evaluateRead(q, out)
			return
		}
		if slices.ContainsFunc(done.Replies, takesTooLong) {
			done.Replies = nil
			out.LongReads = append(out.LongReads, r.longRead(q, done))
			return
		}
	}
	if r.writes.awaitEntries(q, done.Replies, out) {
		return
	}
	for i := range done.Replies {
		r.passBytes += done.Replies[i].Bytes()
	}
	r.trace.step(q.Request, journey.Step{Kind: journey.Read, Index: done.Index})
	out.Completions = append(out.Completions, done)
}

// answerPrepared answers a request that was evaluated like a write, unless it must continue as a long read.
func (r *readPath) answerPrepared(q read, done Completion, out *Output) {
	r.pending.preparedBytes -= q.prepared.bytes
	// A read at a lower level that has waited for a locked key was answered as a strong one.
	done.Consistency = katakv.LevelStrong
	if !continuesAsLongRead(q.Request, q.prepared.replies) {
		done.Index, done.Replies = q.prepared.index, q.prepared.replies
		r.trace.step(q.Request, journey.Step{Kind: journey.Read, Index: done.Index})
		out.Completions = append(out.Completions, done)
		return
	}
	if err := r.raft.state.CheckSlots(q.Operations); err != nil {
		out.refuse(q.Request, err)
		return
	}
	q.deferrals++
	long := r.longRead(q, done)
	long.clockCurrent = true
	out.LongReads = append(out.LongReads, long)
}

// needsLeader reports whether a read was not answered because it needs a later clock, or a transaction has locked a
// key: see [kv.NeedsLeader].
func needsLeader(reply command.Reply) bool { return kv.NeedsLeader(&reply) }

// takesTooLong reports whether a read was stopped because it would delay others: see [kv.TakesTooLong].
func takesTooLong(reply command.Reply) bool { return kv.TakesTooLong(&reply) }

// evaluateRead handles a read that meets a key which may have expired since the last entry, or which a transaction has
// locked. The leader evaluates the read like a write, which moves the shard's clock if that makes a difference, and
// waits for locked keys. A follower sends the read to the leader.
func (r *readPath) evaluateRead(q read, out *Output) {
	if r.raft.leads {
		r.writes.proposals.queue = append(r.writes.proposals.queue, q.Request)
		return
	}
	out.Completions = append(out.Completions, r.referToLeader(q))
}

// answerStatus answers an internal request that only a leader can answer: for the checksums of the latest audit, for
// the end of a restore point's write pause, or for the shard's membership status. final is false if the request is a
// long poll, and the membership has not reached the state that it waits for.
func (r *readPath) answerStatus(op *command.Operation) (reply command.Reply, final bool) {
	switch {
	case internode.AsksAudit(op):
		report := r.audit.report()
		return report.Reply(), true
	case internode.ResumesWrites(op):
		r.pause.ResumeWrites()
		return command.SlotRangeReply(r.raft.slots()), true
	}
	status := r.members.shardStatus()
	return status.Reply(), status.Satisfies(op)
}

// longPollStatus implements the long poll with which the controller waits for a membership change of the shard. The
// status is not yet the wanted one, so the request is parked, and each pass checks it again. It returns false once
// statusWait has passed since the first call: the caller then replies with the current status, before the request can
// time out.
func (r *readPath) longPollStatus(q read) bool {
	now := r.cfg.now().Monotonic
	if q.until == 0 {
		q.until = now + statusWait
	}
	if now >= q.until {
		return false
	}
	r.pending.awaitingStatus = append(r.pending.awaitingStatus, q)
	return true
}

// referToLeader returns the completion that sends a read to the leader.
func (r *readPath) referToLeader(q read) Completion {
	r.trace.step(q.Request, journey.Step{Kind: journey.TooSlow})
	return Completion{Request: q.Request, Err: katakv.Errorf(katakv.CodeNotLeader,
		"%v of %v cannot serve a read at level %v in time: retry on the leader, %v",
		r.raft.id, r.raft.shard, q.Read, r.raft.leader)}
}

// awaitDecisions delays a read of keys that it does not name, such as SCAN, until the cross-shard transactions that
// were prepared here before it have committed or aborted. Those may already have been acknowledged, so the read must
// see their writes. A follower sends the read to the leader instead. It returns false if the read can run now.
func (r *readPath) awaitDecisions(q read, out *Output) bool {
	if r.raft.state.Meta().Transactions == 0 || !slices.ContainsFunc(q.Operations, usesKeyspace) {
		return false
	}
	if !r.raft.leads {
		out.Completions = append(out.Completions, r.referToLeader(q))
		return true
	}
	// The bound is fixed at the first attempt, so that later transactions cannot starve the read.
	if q.preparedUpTo == 0 {
		q.preparedUpTo = r.raft.applied()
	}
	if !r.raft.state.HasPrepared(q.preparedUpTo) {
		return false
	}
	r.pending.awaitingTxns = append(r.pending.awaitingTxns, q)
	return true
}

func usesKeyspace(op command.Operation) bool { return op.UsesKeyspace() }
