package replica

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
)

// A leader's side of a consistent snapshot of all shards (package consistentcut). While the shard is frozen, the leader
// rejects new participants of transactions and, from the second round on, holds back all writes. The freeze only makes
// an attempt likely to succeed. Correctness rests on the replies, so a freeze may end at any time.

// thawMargin is how long before a waiting write's deadline a freeze ends. It covers a tick of this replica, and the
// pause and tick before a coordinator retries a rejected transaction.
const thawMargin = 400 * time.Millisecond

// Pin is an engine snapshot that has a shard's state for a consistent snapshot. The receiver must close View.
type Pin struct {
	ID    internode.SnapshotID
	Shard katakv.ShardID
	View  engine.Snapshot
}

// freeze is the latest freeze of this leader.
type freeze struct {
	id           internode.SnapshotID
	began, until time.Duration
	force        bool // see [internode.SnapshotStep]
	allWrites    bool // the second round has begun
}

// next returns when another freeze may begin. A shard is frozen for at most half of the time, however many snapshots
// are requested.
func (f *freeze) next() time.Duration { return f.until + (f.until - f.began) }

func (p *WritePause) frozen() bool { return p.cfg.now().Monotonic < p.freeze.until }

func (p *WritePause) frozenFor(id internode.SnapshotID) bool { return p.frozen() && p.freeze.id == id }

// thawBy makes the freeze end no later than at a time.
func (p *WritePause) thawBy(at time.Duration) {
	p.freeze.until = min(p.freeze.until, max(at, p.cfg.now().Monotonic))
}

// thawFor shortens the freeze for a consistent snapshot if the freeze holds back this write and could make it miss its
// deadline. The snapshot attempt then merely fails and is retried. A forced freeze is never shortened.
func (p *WritePause) thawFor(write *Request) {
	if !p.frozen() || p.freeze.force || write.Until == 0 || write.waits() {
		return
	}
	// The first round of a freeze stops only the participants of new cross-shard transactions.
	if p.freeze.allWrites || slices.ContainsFunc(write.Operations, isParticipant) {
		p.thawBy(write.Until - thawMargin)
	}
}

func isParticipant(op command.Operation) bool { return txn.IsPrepare(&op) }

func snapshotStepOf(req *Request) (internode.SnapshotStep, bool) {
	if len(req.Operations) != 1 {
		return internode.SnapshotStep{}, false
	}
	return internode.SnapshotStepOf(&req.Operations[0])
}

// freezeFor pauses writes if the request is a round of a consistent snapshot of all shards, as for a backup. The drain
// round begins a freeze that rejects new cross-shard transactions, unless the last freeze was too recent. The pin or
// hold round of the same snapshot extends it to all writes.
func (p *WritePause) freezeFor(req *Request) {
	step, ok := snapshotStepOf(req)
	switch now := p.cfg.now().Monotonic; {
	case !ok:
		return
	case step.Round == internode.RoundDrain && now >= p.freeze.next():
		p.freeze = freeze{id: step.ID, began: now, until: now + step.Freeze, force: step.Force}
	case (step.Round == internode.RoundPin || step.Round == internode.RoundHold) && p.frozenFor(step.ID):
		p.freeze.allWrites = true
	default:
		return
	}
	// Writes that are already queued must not miss their deadlines either.
	for _, write := range p.proposals.queue {
		p.thawFor(write)
	}
}

// answerSnapshotStep answers one round of a consistent snapshot of all shards, after leadership was confirmed. While
// the shard is frozen, the request first waits until the log is ready for its round.
//
// The drain round replies OK. The pin and hold rounds reply 0 if a cross-shard transaction holds locks, so that the
// state is unusable, and otherwise 1; pin also keeps an engine snapshot. The confirm round resumes writes and returns
// the shard's slots. The caller compares the applied indexes in the replies to verify that no shard has changed.
func (r *readPath) answerSnapshotStep(q read, step internode.SnapshotStep, done Completion, out *Output) {
	if !r.raft.leads {
		out.Completions = append(out.Completions, r.referToLeader(q))
		return
	}
	if r.pause.frozenFor(step.ID) && !r.readyFor(step.Round) {
		q.until = r.pause.freeze.until
		r.pending.awaitingStatus = append(r.pending.awaitingStatus, q)
		return
	}
	reply := command.OKReply()
	switch step.Round {
	case internode.RoundDrain:
	case internode.RoundPin, internode.RoundHold:
		if reply = command.IntReply(0); r.raft.state.LocksFrom(0) {
			break
		}
		if reply = command.IntReply(1); step.Round == internode.RoundPin {
			out.Pins = append(out.Pins, Pin{ID: step.ID, Shard: r.raft.shard, View: r.cfg.Engine.NewSnapshot()})
		}
	case internode.RoundConfirm:
		if r.pause.frozenFor(step.ID) {
			r.pause.thawBy(r.cfg.now().Monotonic)
		}
		reply = command.SlotRangeReply(r.raft.slots())
	}
	done.Replies = []command.Reply{reply}
	out.Completions = append(out.Completions, done)
}

// readyFor reports whether a round of a consistent snapshot can be answered. The drain round waits until no cross-shard
// transaction holds locks, in the applied state or in pending entries. The pin and hold rounds wait until the whole log
// is applied.
func (r *readPath) readyFor(round internode.SnapshotRound) bool {
	switch round {
	case internode.RoundDrain:
		return !r.raft.state.LocksFrom(0) && (r.writes.evaluator == nil || !r.writes.evaluator.LocksFrom(0))
	case internode.RoundPin, internode.RoundHold:
		return r.raft.applied() == r.raft.nextIndex()-1
	default:
		return true
	}
}
