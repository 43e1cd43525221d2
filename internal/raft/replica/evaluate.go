package replica

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// A leader evaluates the queued writes, and proposes their effects. It knows the replies at once, and keeps them until
// the log decides the fate of the entry.

const (
	// maxEntryBytes is the size from which an entry takes no further requests. Larger entries would delay the small
	// ones behind them. A single larger request gets an entry of its own.
	maxEntryBytes = 256 << 10
	// usualEntryRequests is for how many requests of an entry memory is allocated at once.
	usualEntryRequests = 64
	// maxHeldReplyBytes bounds the replies that a leader keeps in memory. Beyond that it evaluates nothing until some
	// of its proposals are applied.
	maxHeldReplyBytes = 16 << 20
)

// writePath evaluates queued writes and proposes their effects as log entries. It also keeps the requests that wait for
// locked keys, and those of blocked clients (BLPOP and the like).
type writePath struct {
	cfg     *Config
	raft    *raftNode
	target  *Members
	clocks  *clocks
	lease   *Lease
	members *membership
	split   *splitter
	pause   *WritePause
	pins    *pins
	reads   *reads // takes the requests that turn out to change nothing

	// evaluator evaluates writes while this replica leads, and evaluable is set while it may be used.
	evaluator *kv.Evaluator
	evaluable bool
	proposals proposals
	waits     waits
	blocked   blocked
	limits    limits
	stepping  proposedStep
	throttle  throttle
	// lastProposal is [Proposed.Entries] after this replica's last entry.
	lastProposal uint64
	// answered are the completions that the next Finish hands out, after the engine has committed.
	answered []Completion
	// warmUps leave the core with the next Finish.
	warmUps []WarmUp
}

// refuse answers a request with an error.
func (w *writePath) refuse(req *Request, err *katakv.Error) {
	w.answered = append(w.answered, Completion{Request: req, Err: err})
}

// hasWork reports whether propose would do something.
func (w *writePath) hasWork() bool {
	return w.hasAdmitted() && !w.raft.refusing && w.mayEvaluate() || w.deletionDue() || w.servingDue() || w.stepDue()
}

// mayEvaluate reports whether this leader may evaluate writes now: the engine holds everything that earlier leaders may
// have committed, no split or clock step is about to be applied, writes are not paused for a restore point or a
// consistent snapshot, no very large entry waits to be applied, the replies that it and its node hold are within their
// limits, and no overdue write is about to return to its place.
func (w *writePath) mayEvaluate() bool {
	return w.raft.leads && w.evaluable && !w.split.pending() && !w.pause.holdsWrites() && !w.evaluator.Congested() &&
		w.stepping.index == 0 && w.proposals.replyBytes+w.reads.preparedBytes < w.cfg.scaled(maxHeldReplyBytes) &&
		(w.cfg.Congested == nil || !w.cfg.Congested()) && !w.proposals.absent.areAwaited()
}

// beginEvaluating decides whether this replica may evaluate writes, and creates the evaluator of a new leader. It runs
// at the end of each pass, after the engine has committed, and passes the applied index to the evaluator.
func (w *writePath) beginEvaluating() {
	// Entries carry effects, not commands, so they are right only on top of the state that they were computed from. A
	// new leader's log may end with entries of earlier terms that are not applied yet. Once an entry of its own term is
	// applied, all of those are, and everything after it is this evaluator's own.
	w.evaluable = w.raft.leads && w.raft.termApplied() && (!w.cfg.AwaitClocks || w.comparedClocks())
	if !w.evaluable {
		return
	}
	if w.evaluator == nil {
		w.evaluator = kv.NewEvaluator(w.cfg.Engine, w.raft.state)
		w.evaluator.Attach(kv.Host{
			Awaited: &w.waits, Scripts: w.cfg.Scripts, Subkeys: w.cfg.SubkeyCache, LoadTime: w.cfg.now().LoadTime,
			Busy:            func() { w.cfg.reportBusy(w.evaluator.Bytes()) },
			CachedForSweeps: func() engine.Reader { return cachedOf(w.cfg.Loader) },
		})
	}
	// The evaluator now drops its copies of the applied effects. Before the engine's commit, that would let the next
	// command read the old values.
	w.evaluator.Applied(w.raft.applied())
}

// comparedClocks reports whether this node has compared its wall clock with others. If the shard has other voters, it
// is not enough that no other node has answered: the leader is about to hear from them.
func (w *writePath) comparedClocks() bool {
	agreement := w.cfg.now().Agreement
	return agreement != ClocksUnknown && (agreement != ClocksAlone || len(w.raft.voters()) == 1)
}

// deletionDue reports whether this leader should propose an entry just to delete expired keys, or to evict some, since
// there are no requests whose entry could do that.
func (w *writePath) deletionDue() bool {
	return w.mayEvaluate() && !w.raft.refusing && len(w.proposals.queue)+len(w.proposals.numbered) == 0 &&
		w.evaluator.DeletionDue(w.clocks.keys.next(w.cfg.now())) && !w.throttle.exhausted() &&
		w.raft.hearsMajority(w.cfg.silent) && !w.pins.holdsWrites()
}

// endEvaluating discards the effects of this leadership's proposals, which may never be applied. It is also called when
// the shard's slots have changed, or its clock has stepped.
func (w *writePath) endEvaluating() {
	w.evaluable, w.evaluator, w.limits.evicted = false, nil, 0
	w.blocked.releases, w.stepping = 0, proposedStep{}
	w.pins.endAllHolds()
	w.unblock()
}

// propose evaluates the queued requests on the leader and proposes their effects as Raft entries, until the queue is
// empty or Raft accepts no more. Without requests, it may still propose what is due by time: a clock step, the deletion
// of expired keys, and claims of idle stream entries.
func (w *writePath) propose() error {
	w.proposeStep()
	p, due := &w.proposals, w.deletionDue() || w.servingDue()
	if len(p.queue) == 0 && !due || !w.mayEvaluate() {
		return nil
	}
	w.refuseMisplaced()
	w.refuseOverdue()
	w.refuseWithoutQuorum()
	w.evaluator.Configure(w.settings())
	// updateLimits is too late for writes that arrive in the pass of a new map.
	w.evaluator.Limits().Set(w.target.Limits)
	for (w.hasAdmitted() || due) && !w.raft.refusing && w.mayEvaluate() && !w.evaluator.Exhausted() {
		due = false
		// The entry is evaluated for the index that it will get, because its revisions contain that index. Nothing else
		// may be proposed between here and Propose; proposals.number checks that.
		index := w.raft.nextIndex()
		unapplied := w.evaluator.UnappliedMemory()
		requests, taken, data, err := w.evaluate(index)
		switch {
		case err != nil:
			return fmt.Errorf("%v: evaluate the commands of entry %d: %w", w.raft.shard, index, err)
		case data == nil:
			// The replies may reflect earlier proposals that are not committed yet, so they wait for those.
			w.answerWithoutEntry(w.withoutProvisional(requests, index-1), index-1)
		case !w.hasCapacityFor(data) || w.raft.Propose(data) != nil:
			// Too much is uncommitted, or a transfer of leadership is under way. The evaluation must leave no trace:
			// the requests stay in the queue and are evaluated again, and the evaluator's next Begin discards the
			// effects.
			w.raft.refusing = true
			w.waits.undo()
			w.blocked.tried, w.blocked.cold = nil, nil
			return nil
		default:
			// From here on, later commands see these effects although they are not committed. That is safe because
			// their entries follow in the same term: none can commit unless this one does. The replies are held until
			// the entry is applied.
			w.raft.unlogged++ // so that nextIndex counts this entry before it is in the log
			w.throttle.charge(data)
			requests = w.withoutProvisional(requests, index)
			p.proposed(w.withoutLongReads(requests, index), w.evaluator.Proposed(data), w.raft.term, index)
		}
		w.countProposed(unapplied)
		w.settleWaits()
		p.dequeue(taken)
		w.settleBlocked()
		if warning := w.clocks.requests.alarm(w.cfg.now()); warning != "" && w.cfg.Warn != nil {
			w.cfg.Warn(fmt.Sprintf("%v: %s", w.raft.shard, warning))
		}
	}
	return nil
}

// settings returns the evaluator's settings, by the current cluster map.
func (w *writePath) settings() kv.Settings {
	t, s := w.target, kv.DefaultSettings()
	s.MaxValueBytes = cmp.Or(t.MaxValueBytes, katakv.DefaultMaxValueBytes)
	s.Events, s.Feeds, s.Journals, s.Requests = t.Events, t.Feeds, t.Journals, t.Requests
	s.Shortage, s.Bloom = w.throttle.shortage, t.Bloom
	knowsMap := t.Voters != nil
	if knowsMap {
		s.FeatureLevel = t.FeatureLevel
	}
	if w.split.wanted() {
		s.SplitAt = t.Split.At
	}
	return s
}

// optionsFor returns the options with which a queued request is executed.
func (w *writePath) optionsFor(req *Request) kv.Options {
	return kv.Options{
		WriteRefusal:        req.WriteRefusal,
		RefusesParticipants: w.refusesParticipants(),
		HeldForListing:      w.pins.holdsParticipants(),
		AwaitsAllKeys:       w.blocked.allKeys,
		Yields:              req.Writes(),
		DefersLongReads:     req.deferrals < maxDeferrals,
		StopsLongReads:      w.answersProvisionally(req) && !req.Writes(),
		Cached:              w.cfg.cachedFor(req),
		Loader:              w.cfg.loaderFor(req),
		Seed:                req.seed,
	}
}

// evaluate executes as many requests from the front of the queue as fit into the Raft entry at index. After each, it
// serves the blocked clients that the request has given elements to, in the same entry.
//
// It returns the requests that now have replies, including those of the blocked clients, and the entry's payload, which
// is nil if they change nothing. taken is how many requests to remove from the queue, including those that now wait for
// a lock or for elements.
func (w *writePath) evaluate(index katakv.Index) (requests []evaluated, taken int, data []byte, err error) {
	e := w.evaluator
	stamp, queue := w.planEntry()
	e.Begin(index, stamp)
	size := 0
	requests = make([]evaluated, 0, min(len(queue), usualEntryRequests))
	for _, req := range queue {
		if taken > 0 && (e.Full() || e.Exhausted() || w.mustYield() ||
			max(size, e.Bytes())+req.Bytes() > maxEntryBytes) {
			break
		}
		if w.yieldsToTicket(req) {
			taken++
			w.blocked.tried = append(w.blocked.tried, req)
			continue
		}
		result, err := e.Execute(req.Operations, w.optionsFor(req))
		if err != nil {
			return nil, 0, nil, err
		}
		replies := result.Replies
		if result.Blocked() && (len(replies) == 0 || !req.Writes()) { // reads are answered together
			taken++
			w.block(req, &result)
			continue
		}
		if len(replies) == 0 { // it waits for the next entry
			break
		}
		taken++
		if w.mayWait(req, &result) {
			e.Changed() // discards the changes: at most a new stream consumer, which wakes no client
			continue
		}
		done := evaluated{Request: req, replies: replies}
		for i := range replies {
			done.bytes += replies[i].Bytes()
		}
		size += max(done.bytes, req.Bytes())
		if requests, err = w.serveWaiting(append(requests, done), index); err != nil {
			return nil, 0, nil, err
		}
	}
	if requests, err = w.serveClaims(requests); err != nil {
		return nil, 0, nil, err
	}
	requests, err = w.serveReopened(requests, index)
	if err != nil {
		return nil, 0, nil, err
	}
	if e.Bytes() >= largeEntryBytes {
		w.cfg.reportBusy(e.Bytes())
	}
	data, err = e.Entry()
	w.waits.expired = e.Changed() // keys that this entry expires, on which clients may be blocked
	return requests, taken, data, err
}

// answerWithoutEntry queues the replies of evaluated requests that change nothing, and so need no entry, with the
// reads. As for any strong read, this replica first confirms that it still leads. The replies may also reflect pending
// writes up to the index last, so they are held until that is applied.
func (w *writePath) answerWithoutEntry(requests []evaluated, last katakv.Index) {
	for _, done := range requests {
		w.reads.preparedBytes += done.bytes
		w.reads.queue = append(w.reads.queue, read{Request: done.Request, prepared: &prepared{
			replies: done.all(), bytes: done.bytes, index: last,
		}})
	}
}

// withoutLongReads queues the requests that continue as long reads once the entry at index is applied, and returns the
// others.
func (w *writePath) withoutLongReads(requests []evaluated, index katakv.Index) []evaluated {
	return slices.DeleteFunc(requests, func(done evaluated) bool {
		long := continuesAsLongRead(done.Request, done.replies)
		if long {
			w.answerWithoutEntry([]evaluated{done}, index)
		}
		return long
	})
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
		e.replies = append(e.replies, kv.NoCapacity())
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

// hasCapacityFor reports whether an entry may be proposed within maxUncommittedBytes. A very large entry counts as half
// of that limit. Otherwise any small entry before it would have it discarded, and its commands evaluated again and
// again.
func (w *writePath) hasCapacityFor(entry []byte) bool {
	return w.evaluator.UnappliedBytes()+min(len(entry), maxUncommittedBytes/2) <= maxUncommittedBytes
}
