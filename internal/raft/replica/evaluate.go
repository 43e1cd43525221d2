package replica

import (
	"cmp"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

// A leader evaluates the queued writes, and proposes their effects. It knows the replies at once, and keeps them until
// the log decides the fate of the entry.

const (
	// maxEntryBytes is the size from which an entry takes no further requests. Larger entries would delay the small
	// ones behind them. A single larger request gets an entry of its own.
	maxEntryBytes = 256 << 10
	// maxHeldReplyBytes bounds the replies that a leader keeps in memory. Beyond that it evaluates nothing until some
	// of its proposals are applied.
	maxHeldReplyBytes = 16 << 20
)

// mayEvaluate reports whether this leader may evaluate writes now: the engine holds everything that earlier leaders may
// have committed, no split is about to change the shard's slots, writes are not held back for a moment of all shards,
// no very large entry waits to be applied, and there is room for more replies.
func (r *Replica) mayEvaluate() bool {
	return r.leads && r.evaluable && !r.splitting() && !r.holdsWrites() && !r.evaluator.Congested() &&
		r.proposals.replyBytes+r.reads.preparedBytes < maxHeldReplyBytes
}

// beginEvaluating decides whether this replica may evaluate writes, after the engine has committed. It also tells the
// evaluator how far the engine's state is.
func (r *Replica) beginEvaluating() {
	r.evaluable = r.leads && r.current() && (!r.cfg.AwaitWalls || r.knowsWalls())
	if !r.evaluable {
		return
	}
	if r.evaluator == nil {
		r.evaluator = kv.NewEvaluator(r.cfg.Engine, r.state)
		r.evaluator.Awaited, r.evaluator.Busy = &r.waits, r.cfg.Busy
		r.evaluator.Subscribers = r.cfg.Subscribers
	}
	r.evaluator.Applied(r.Applied())
}

// knowsWalls reports whether this node has compared its wall clock with others. If the shard has other voters, it is
// not enough that no other node has answered: the leader is about to hear from them.
func (r *Replica) knowsWalls() bool {
	walls := r.now().Walls
	return walls != WallsUnknown && (walls != WallsAlone || len(r.voters()) == 1)
}

// expires reports whether this leader should propose an entry just to delete expired keys, or to evict some, since
// there are no requests whose entry could do that.
func (r *Replica) expires() bool {
	return r.mayEvaluate() && !r.proposals.stalled && len(r.proposals.queue)+len(r.proposals.numbered) == 0 &&
		r.evaluator.DeletionDue(r.clocks.keys.next(r.now())) && r.hearsMajority(r.silent)
}

// endEvaluating discards the effects of this leadership's proposals, which may never be applied. It is also called when
// the shard's slots have changed.
func (r *Replica) endEvaluating() {
	r.evaluable, r.evaluator, r.limits.evicted = false, nil, 0
	r.blocked.releases = 0
	r.unblock()
}

// propose evaluates the queued requests and proposes their effects, until Raft accepts no more. If there are none, it
// may propose what is due by time: the deletion of expired keys, and claims of idle stream entries.
func (r *Replica) propose() error {
	p, due := &r.proposals, r.expires() || r.claimsDue()
	if len(p.queue) == 0 && !due || !r.mayEvaluate() {
		return nil
	}
	r.refuseMisplaced()
	r.refuseOverdue()
	r.refuseUnheard()
	r.evaluator.MaxValueBytes = cmp.Or(r.members.target.MaxValueBytes, katakv.DefaultMaxValueBytes)
	if r.members.target.Voters != nil { // it knows the cluster map
		r.evaluator.FeatureLevel = r.members.target.FeatureLevel
	}
	r.evaluator.Events, r.evaluator.Feeds = r.members.target.Events, r.members.target.Feeds
	r.evaluator.SplitAt, r.evaluator.Journals = 0, r.members.target.Journals
	if r.wantsSplit() {
		r.evaluator.SplitAt = r.members.target.Split.At
	}
	for (len(p.queue) > 0 || due) && !r.proposals.stalled && r.mayEvaluate() {
		due = false
		index := r.nextIndex()
		requests, taken, data, err := r.evaluate(index)
		switch {
		case err != nil:
			return fmt.Errorf("%v: evaluate what is to be entry %d: %w", r.shard, index, err)
		case data == nil:
			r.answerWithoutEntry(requests, index-1)
		case !r.hasRoomFor(data) || r.raft.Propose(data) != nil:
			// Too much is uncommitted, or a transfer of leadership is under way: the requests wait.
			r.proposals.stalled = true
			r.waits.undo()
			r.blocked.tried = nil
			return nil
		default:
			r.proposals.unlogged++
			p.proposed(requests, r.evaluator.Proposed(data), r.term, index)
		}
		r.settleWaits()
		p.dequeue(taken)
		r.settleBlocked()
		if warning := r.clocks.requests.alarm(r.now()); warning != "" && r.cfg.Warn != nil {
			r.cfg.Warn(fmt.Sprintf("%v: %s", r.shard, warning))
		}
	}
	return nil
}

// nextIndex returns the index of the next entry that this leader proposes. The revisions in that entry contain it.
func (r *Replica) nextIndex() katakv.Index {
	return katakv.Index(r.window.last() + r.proposals.unlogged + 1)
}

// evaluate executes as many requests from the front of the queue as fit into one entry, and returns how many it took.
// It returns the requests that now have replies, including those of clients that had waited for elements, and the
// entry's payload, which is nil if they change nothing.
func (r *Replica) evaluate(index katakv.Index) (requests []evaluated, taken int, data []byte, err error) {
	e := r.evaluator
	stamp, queue := r.planEntry()
	e.Begin(index, stamp)
	size := 0
	for _, req := range queue {
		if taken > 0 && (e.Full() || r.mustYield() || max(size, e.Bytes())+req.bytes() > maxEntryBytes) {
			break
		}
		e.WriteRefusal = req.WriteRefusal
		replies, err := e.Execute(req.Operations)
		e.WriteRefusal = nil
		if err != nil {
			return nil, 0, nil, err
		}
		if e.Blocked() && (len(replies) == 0 || !req.Writes()) { // reads are answered together
			taken++
			r.block(req)
			continue
		}
		if len(replies) == 0 { // it waits for the next entry
			break
		}
		taken++
		if r.mayWait(req, replies) {
			e.Changed() // a consumer of a stream may be new, but nobody else gets anything by that
			continue
		}
		done := evaluated{Request: req, replies: replies}
		for i := range replies {
			done.bytes += replies[i].Bytes()
		}
		size += max(done.bytes, req.bytes())
		if requests, err = r.serveWaiting(append(requests, done), index); err != nil {
			return nil, 0, nil, err
		}
	}
	if requests, err = r.serveClaims(requests); err != nil {
		return nil, 0, nil, err
	}
	data, err = e.Entry()
	r.waits.expired = e.Changed()
	return requests, taken, data, err
}

// answerWithoutEntry answers requests that change nothing, and so need no entry. As for any read, this replica first
// makes sure that it still leads. The replies also depend on all entries up to last, which must be applied before.
func (r *Replica) answerWithoutEntry(requests []evaluated, last katakv.Index) {
	for _, done := range requests {
		r.reads.preparedBytes += done.bytes
		r.reads.queue = append(r.reads.queue, read{Request: done.Request, prepared: &prepared{
			replies: done.all(), bytes: done.bytes, index: last,
		}})
	}
}

// evaluated is a request with its replies. There may be fewer replies than operations: see [kv.Evaluator.Execute].
type evaluated struct {
	*Request
	replies []command.Reply
	bytes   int // size of the replies
}

// all returns one reply for each operation. Operations that were not executed get an error.
func (e *evaluated) all() []command.Reply {
	for len(e.replies) < len(e.Operations) {
		e.replies = append(e.replies, kv.NoRoom())
	}
	return e.replies
}

// prepared holds the replies to a request that was evaluated and needs no entry. They are valid once the entry at index
// is applied, in the same leadership.
type prepared struct {
	replies []command.Reply
	bytes   int // size of the replies
	index   katakv.Index
}
