package replica

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/subcode"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// The sender of a write may give it up and send it again, while a proposed write may take effect long after that. So a
// leader proposes no write that can no longer be answered in time, or that no majority would receive.

// refuseOverdue rejects the writes that are queued or wait for locks, and whose deadline for being proposed has passed.
// Their clients may have timed out and retried, so a late proposal could apply a write twice. A write that was delayed
// by a reserved key gets an error that says so.
func (w *writePath) refuseOverdue() {
	if len(w.proposals.queue)+len(w.blocked.requests) == 0 {
		return
	}
	now := w.cfg.now().Monotonic
	refuse := func(req *Request) bool {
		over := req.isOverdue(now)
		if over && req.reserved {
			w.refuse(req, txn.ErrReserved)
		} else if over {
			w.refuse(req, katakv.Errorf(subcode.Overdue, "%v%s", w.raft.shard, subcode.OverdueSuffix))
		}
		req.reserved = req.reserved && !over
		return over
	}
	p := &w.proposals
	queued, wasBusy := len(p.queue), now-p.checked > slowPass
	missedItsTurn := wasBusy && queued > 0 && p.queue[0].Waited > 0 && p.queue[0].isOverdue(now)
	p.queue, p.checked = slices.DeleteFunc(p.queue, refuse), now
	if missedItsTurn {
		p.absent = absentWrites{count: queued - len(p.queue), ticks: returnTicks}
	}
	w.blocked.requests = slices.DeleteFunc(w.blocked.requests, refuse)
}

// isOverdue reports whether a write may no longer be proposed. One that waits for elements gets a nil reply instead.
func (r *Request) isOverdue(now time.Duration) bool {
	return r.Until != 0 && now >= r.Until && !r.waits()
}

const (
	// slowPass is the time without a tick or a pass from which the core counts as having been busy.
	slowPass = 250 * time.Millisecond
	// returnTicks is how long a leader waits for overdue writes. The first tick may be due already.
	returnTicks = 3
)

// absentWrites are overdue writes that their routers are expected to send again. They then have less time than a slow
// command takes. If the leader began a newer command meanwhile, the oldest write would always miss its turn.
type absentWrites struct{ count, ticks int }

func (a absentWrites) areAwaited() bool { return a.count > 0 && a.ticks > 0 }

// longSilence is how long after its node's lease grant has expired a member counts as silent. When CPUs are busy, a
// node is suspected later than that. But to refuse a queued write costs little, while a proposed one may take effect in
// addition to its retry.
const longSilence = 750 * time.Millisecond

// refuseWithoutQuorum fails writes while the leader cannot reach a majority, so that clients need not wait for a
// timeout. Writes that are not proposed yet, and blocked clients, get CodeTryAgain as soon as the other members are
// silent: that is always safe. Proposed writes may still commit, so they get CodeUnknown, and only once the other
// members' nodes are suspected.
func (w *writePath) refuseWithoutQuorum() {
	if len(w.proposals.queue)+len(w.blocked.requests)+w.waits.left > 0 && !w.raft.hearsMajority(w.cfg.silent) {
		w.unblock()
		for _, req := range w.proposals.queue {
			w.refuse(req, katakv.Errorf(katakv.CodeTryAgain,
				"the leader of %v cannot reach a majority; nothing was changed: try again later", w.raft.shard))
		}
		w.answered = w.refuseWaits(katakv.Errorf(katakv.CodeTryAgain,
			"the leader of %v cannot reach a majority: retry the blocking command", w.raft.shard), w.answered)
		clear(w.proposals.queue)
		w.proposals.queue = w.proposals.queue[:0]
	}
	if len(w.proposals.numbered) > 0 && !w.raft.hearsMajority(w.cfg.Grants.Suspects) {
		err := katakv.Errorf(katakv.CodeUnknown,
			"%v cannot reach a majority; the write may or may not take effect: read before you retry", w.raft.shard)
		w.answered = w.proposals.refuseAll(err, w.answered)
	}
}

// CheckMajority runs Raft's quorum check now if the unsuspected voters are no majority, so that an isolated leader
// steps down sooner. Raft runs that check only once in an election timeout, which is long after a pause of this
// process. So Raft gets all ticks of one timeout at once.
func (r *Replica) CheckMajority() {
	if r.raft.leads && !r.raft.hearsMajority(r.cfg.Grants.Suspects) {
		for range r.cfg.ElectionTicks {
			r.raft.Tick()
		}
	}
}

// silent reports whether the node of a member is suspected, or its last lease grant expired more than longSilence ago.
func (c *Config) silent(member katakv.ReplicaID) bool {
	last, granted := c.Grants.Received()[c.Grants.Node(member)]
	return granted && c.now().Monotonic-last.Until > longSilence || c.Grants.Suspects(member)
}

// refuseMisplaced rejects the queued writes that need slots which this shard does not own, as after a split. They have
// had no effect, so the router retries them with a newer cluster map.
func (w *writePath) refuseMisplaced() {
	slots := w.raft.slots()
	w.proposals.queue = slices.DeleteFunc(w.proposals.queue, func(req *Request) bool {
		isChecked := slots != nil && req.fitsInto == slots // otherwise each pass would hash all keys of a long queue
		if isChecked {
			return false
		}
		err := w.raft.state.CheckSlots(req.Operations)
		if err != nil {
			w.refuse(req, err)
		} else {
			req.fitsInto = slots
		}
		return err != nil
	})
}
