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

// A leader's side of a consistent snapshot of all shards (docs/decisions/0034). While the shard is frozen, the leader
// rejects new transaction parts and, from the second round on, holds back all writes. The freeze only makes an attempt
// likely to succeed. Correctness rests on the replies, so a freeze may end at any time.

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
	force        bool // see [command.SnapshotStep]
	allWrites    bool // the second round has begun
}

// next returns when another freeze may begin. A shard is frozen for at most half of the time, however many snapshots
// are requested.
func (f *freeze) next() time.Duration { return f.until + (f.until - f.began) }

func (r *Replica) frozen() bool { return r.now().Monotonic < r.freeze.until }

func (r *Replica) frozenFor(id internode.SnapshotID) bool { return r.frozen() && r.freeze.id == id }

// thawBy makes the freeze end no later than at a time.
func (r *Replica) thawBy(at time.Duration) {
	r.freeze.until = min(r.freeze.until, max(at, r.now().Monotonic))
}

// thawFor shortens the freeze if it could make a write miss its deadline.
func (r *Replica) thawFor(write *Request) {
	if !r.frozen() || r.freeze.force || write.Until == 0 || write.waits() {
		return
	}
	if r.freeze.allWrites || slices.ContainsFunc(write.Operations, isPart) {
		r.thawBy(write.Until - thawMargin)
	}
}

func isPart(op command.Operation) bool { return txn.IsPart(&op) }

func snapshotStepOf(req *Request) (internode.SnapshotStep, bool) {
	if len(req.Operations) != 1 {
		return internode.SnapshotStep{}, false
	}
	return internode.SnapshotStepOf(&req.Operations[0])
}

// freezeFor begins or tightens the freeze if the request is a snapshot step that asks for that.
func (r *Replica) freezeFor(req *Request) {
	step, ok := snapshotStepOf(req)
	switch now := r.now().Monotonic; {
	case !ok:
		return
	case step.Round == internode.RoundDrain && now >= r.freeze.next():
		r.freeze = freeze{id: step.ID, began: now, until: now + step.Freeze, force: step.Force}
	case (step.Round == internode.RoundPin || step.Round == internode.RoundHold) && r.frozenFor(step.ID):
		r.freeze.allWrites = true
	default:
		return
	}
	for _, write := range r.proposals.queue {
		r.thawFor(write)
	}
}

// answerSnapshotStep answers a step after leadership was confirmed, or lets it wait for the log while the freeze lasts.
func (r *Replica) answerSnapshotStep(q read, step internode.SnapshotStep, done Completion, out *Output) {
	if !r.leads {
		out.Completions = append(out.Completions, r.referToLeader(q))
		return
	}
	if r.frozenFor(step.ID) && !r.readyFor(step.Round) {
		q.until = r.freeze.until
		r.reads.awaitingStatus = append(r.reads.awaitingStatus, q)
		return
	}
	reply := command.OKReply()
	switch step.Round {
	case internode.RoundDrain:
	case internode.RoundPin, internode.RoundHold:
		if reply = command.IntReply(0); r.state.LocksFrom(0) {
			break
		}
		if reply = command.IntReply(1); step.Round == internode.RoundPin {
			out.Pins = append(out.Pins, Pin{ID: step.ID, Shard: r.shard, View: r.cfg.Engine.NewSnapshot()})
		}
	case internode.RoundConfirm:
		if r.frozenFor(step.ID) {
			r.thawBy(r.now().Monotonic)
		}
		reply = command.SlotRangeReply(r.Slots())
	}
	done.Replies = []command.Reply{reply}
	out.Completions = append(out.Completions, done)
}

// readyFor reports whether the log has reached what a round waits for.
func (r *Replica) readyFor(round internode.SnapshotRound) bool {
	switch round {
	case internode.RoundDrain:
		return !r.state.LocksFrom(0) && (r.evaluator == nil || !r.evaluator.LocksFrom(0))
	case internode.RoundPin, internode.RoundHold:
		return r.Applied() == r.nextIndex()-1
	default:
		return true
	}
}
