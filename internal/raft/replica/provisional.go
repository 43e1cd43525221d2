package replica

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/kv"
)

// A leader knows its replies before their entry is durable. A [Request.Provisional] gets them at once, so that its
// pipeline can continue and share a sync. The entry is applied as usual, so no other client sees it earlier.

// Barrier names proposed entries that must be applied first.
type Barrier struct {
	// Index is that of the last one; zero: none.
	Index katakv.Index
	// Keys, unless nil, limits the barrier to the entries that may change those keys.
	Keys kv.KeyFilter
}

// answersProvisionally reports whether a request is answered as soon as it is evaluated. That needs the only voter of
// the only data shard. No other leader can replace its proposals, so only a crash loses them, and that ends the caller
// too. Nor can the caller's later requests overtake them on another shard: a split follows them in the log.
func (w *writePath) answersProvisionally(req *Request) bool {
	if !req.Provisional {
		return false
	}
	slots := w.raft.slots()
	return slots != nil && *slots == slot.All && len(w.raft.voters()) == 1 && w.members.settled()
}

// withoutProvisional answers the provisional requests, whose replies reflect the entries up to index, and returns the
// others.
func (w *writePath) withoutProvisional(requests []evaluated, index katakv.Index) []evaluated {
	return slices.DeleteFunc(requests, func(done evaluated) bool {
		switch {
		case !w.answersProvisionally(done.Request):
			return false
		case slices.ContainsFunc(done.replies, takesTooLong):
			w.reads.queueFork(done.Request)
		case continuesAsLongRead(done.Request, done.replies):
			w.refuse(done.Request, command.ErrLongRead)
		default:
			w.answered = append(w.answered,
				Completion{Request: done.Request, Index: index, Replies: done.all(), Provisional: true})
		}
		return true
	})
}

// listsKeys reports whether an operation is known to visit all keys, without the help of cached counts.
func listsKeys(op command.Operation) bool { return op.CountsKeys() && !keyspace.AsksKeyCounts(&op) }

// queueFork makes a provisional read leave the core at the end of the pass.
func (r *reads) queueFork(req *Request) {
	r.awaitingApply = append(r.awaitingApply, read{Request: req, forks: true})
}

// fork turns a provisional read into a [LongRead] of the proposed entries.
func (r *readPath) fork(q read, out *Output) {
	if !r.writes.mayEvaluate() || !r.writes.answersProvisionally(q.Request) {
		out.refuse(q.Request, command.ErrLongRead)
		return
	}
	long := r.longRead(q, Completion{Request: q.Request, Index: r.raft.nextIndex() - 1, Provisional: true})
	long.fork = r.writes.evaluator.Fork(long.view, long.state, r.writes.countingTime())
	out.LongReads = append(out.LongReads, long)
}

// answerProvisionally is [LongRead.Answer] for such a read.
func (c *LongRead) answerProvisionally(goOn func() bool) Completion {
	replies, ok := c.fork.Read(c.done.Request.Operations, c.Scripts, goOn)
	if c.done.Replies = replies; c.view.Close() != nil || !ok {
		return Completion{Request: c.done.Request, Err: command.ErrLongRead}
	}
	return c.done
}

// awaitsProposals reports whether a read must still wait because of [Request.After].
func (r *readPath) awaitsProposals(req *Request) bool {
	if req.After.Index <= r.raft.applied() {
		return false
	}
	w := r.writes
	return req.After.Keys == nil || !w.mayEvaluate() || w.evaluator.MayChange(req.After.Keys)
}
