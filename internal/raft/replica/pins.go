package replica

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// A leader's side of the snapshots that listings read (package pinning). It pins a state without prepared participants,
// and later confirms that the state is still current. To make that likely, a hold delays writes and refuses
// participants in between. Steps of the commit protocol pass, so that open transactions can finish.
//
// A hold for searches (package gather) only refuses participants, and has no pin.

// maxPins bounds the pins of a shard, because each keeps old memtables in memory. A further pin replaces the oldest,
// which usually belongs to a client that reads its listing slowly.
const maxPins = 16

// pins are the pinned states of a replica, the oldest first, and the holds of its leadership.
type pins struct {
	cfg   *Config
	kept  []*pin
	holds []*pinHold
}

type pin struct {
	id      uint64
	index   katakv.Index
	view    *engine.Shared
	state   *kv.ShardState
	expires time.Duration
	// hold is nil unless the pin was taken during its hold.
	hold *pinHold
}

// pinHold is a pause of writes for one pin. The holds of several pins may overlap.
type pinHold struct {
	id    uint64
	until time.Duration
	// last is the last entry from before the hold.
	last katakv.Index
	// searches counts the searches that have yet to take their views. It is zero in a hold for a pin.
	searches uint32
	// delayed is set once a write or a participant has met the hold.
	delayed bool
}

func (p *pins) lasts(h *pinHold) bool { return h != nil && p.cfg.now().Monotonic < h.until }

// holdsParticipants reports whether participants must be refused.
func (p *pins) holdsParticipants() bool { return slices.ContainsFunc(p.holds, p.lasts) }

// holdsWrites reports whether other writes must wait too.
func (p *pins) holdsWrites() bool {
	return slices.ContainsFunc(p.holds, func(h *pinHold) bool { return h.searches == 0 && p.lasts(h) })
}

// holdOf returns the hold with an ID, or nil if it has ended.
func (p *pins) holdOf(id uint64) *pinHold {
	at := slices.IndexFunc(p.holds, func(h *pinHold) bool { return h.id == id && p.lasts(h) })
	if at < 0 {
		return nil
	}
	return p.holds[at]
}

// passesHold reports whether a request may be evaluated during a hold. Prepares are refused then. If they waited
// instead, their transactions would keep the locks on other shards, whose pins wait for those.
func passesHold(req *Request) bool {
	mayChangeKeys := func(op command.Operation) bool { return op.Writes() && !txn.IsStep(&op) && !isParticipant(op) }
	return !slices.ContainsFunc(req.Operations, mayChangeKeys)
}

// holdFor begins a hold if the request asks for one. last is the last proposed entry, and queue has the waiting writes.
func (p *pins) holdFor(req *Request, last katakv.Index, queue []*Request) {
	step, ok := pinStepOf(req)
	if !ok || step.Hold == 0 || p.holdOf(step.ID) != nil { // the router may send a request again
		return
	}
	until := p.cfg.now().Monotonic + step.Hold
	p.holds = append(p.holds, &pinHold{id: step.ID, until: until, last: last, searches: step.Searches})
	for _, write := range queue {
		p.met(write)
	}
}

// met records that a write has met the holds, and shortens those that could make it miss its deadline.
func (p *pins) met(write *Request) {
	if len(p.holds) == 0 || write.EndsTransactions() {
		return
	}
	for _, h := range p.holds {
		h.delayed = true
		mustWait := h.searches == 0 && !passesHold(write)
		if mustWait && write.Until != 0 && !write.waits() {
			h.until = min(h.until, write.Until-thawMargin)
		}
	}
}

// endHolds ends the holds that match.
func (p *pins) endHolds(match func(*pinHold) bool) {
	for _, h := range p.holds {
		if match(h) {
			h.until = 0
		}
	}
	p.holds = slices.DeleteFunc(p.holds, match)
}

// endAllHolds must be called when another leader may write the keys: after an election or a split.
func (p *pins) endAllHolds() { p.endHolds(func(*pinHold) bool { return true }) }

// drop releases the pins that match. Reads that have begun can finish.
func (p *pins) drop(match func(*pin) bool) {
	for _, kept := range p.kept {
		if match(kept) {
			_ = kept.view.Close() // nothing was written
		}
	}
	p.kept = slices.DeleteFunc(p.kept, match)
}

func (p *pins) dropAll() { p.drop(func(*pin) bool { return true }) }

// tick releases what requesters have left behind.
func (p *pins) tick() {
	if p.idle() {
		return
	}
	p.endHolds(func(h *pinHold) bool { return !p.lasts(h) })
	p.drop(func(kept *pin) bool { return kept.expires <= p.cfg.now().Monotonic })
}

func (p *pins) idle() bool { return len(p.kept)+len(p.holds) == 0 }

// renew returns the pin of a step, or nil, and keeps it for another [internode.PinLife].
func (p *pins) renew(step *internode.PinStep) *pin {
	at := slices.IndexFunc(p.kept, func(kept *pin) bool { return kept.id == step.ID && kept.index == step.Index })
	if at < 0 {
		return nil
	}
	p.kept[at].expires = p.cfg.now().Monotonic + internode.PinLife
	return p.kept[at]
}

func pinStepOf(req *Request) (internode.PinStep, bool) {
	if len(req.Operations) == 0 {
		return internode.PinStep{}, false
	}
	return internode.PinStepOf(&req.Operations[0])
}

// answerPinStep answers a request about a pin, after its read barrier.
func (r *readPath) answerPinStep(q read, step internode.PinStep, done Completion, out *Output) {
	if !r.raft.leads {
		out.Completions = append(out.Completions, r.referToLeader(q))
		return
	}
	isOwnHold := func(h *pinHold) bool { return h.id == step.ID }
	hold, reply := r.pins.holdOf(step.ID), command.OKReply()
	switch step.Action {
	case internode.TakePin:
		if r.awaitsQuiet(q, hold, out) {
			return
		}
		reply = r.takePin(&step, hold).Reply()
	case internode.ConfirmPin:
		reply = command.IntReply(int64(r.verdictOn(r.pins.renew(&step))))
		r.pins.endHolds(isOwnHold)
	case internode.ReadPin:
		long := r.pinnedRead(&step, done)
		if long != nil {
			out.LongReads = append(out.LongReads, long)
			return
		}
		reply = command.ErrorReply(internode.ErrPinLost)
	case internode.ReleasePin:
		r.pins.endHolds(isOwnHold)
		r.pins.drop(func(kept *pin) bool { return kept.id == step.ID })
	case internode.HoldParticipants:
		if r.awaitsQuiet(q, hold, out) {
			return
		}
		reply = internode.Pinned{Slots: *r.raft.slots(), Index: r.raft.applied()}.Reply()
	case internode.LeaveHold:
		if hold != nil && hold.searches > 1 {
			hold.searches--
		} else {
			r.pins.endHolds(isOwnHold)
		}
	case internode.AwaitHold:
		if hold != nil {
			r.parkDuring(hold, q)
			return
		}
	}
	done.Replies = slices.Repeat([]command.Reply{reply}, len(q.Operations))
	out.Completions = append(out.Completions, done)
}

// awaitsQuiet delays a first step, and reports whether it has. Without a hold, the request waits for the participants
// that were prepared before it. With one, it waits for all that was proposed before the hold, until no key is locked.
func (r *readPath) awaitsQuiet(q read, hold *pinHold, out *Output) bool {
	if hold == nil {
		return r.awaitDecisions(q, out)
	}
	if r.raft.applied() >= hold.last && !r.raft.state.LocksFrom(0) {
		return false
	}
	r.parkDuring(hold, q)
	return true
}

// parkDuring makes each pass try a request again, and ensures a pass when the hold expires.
func (r *readPath) parkDuring(hold *pinHold, q read) {
	q.until = hold.until
	r.pending.awaitingStatus = append(r.pending.awaitingStatus, q)
}

// takePin pins the applied state, unless a participant is prepared there: its transaction may be applied elsewhere.
func (r *readPath) takePin(step *internode.PinStep, hold *pinHold) internode.Pinned {
	state := r.raft.state
	pinned := internode.Pinned{Slots: *r.raft.slots()}
	if state.LocksFrom(0) {
		return pinned
	}
	pinned.Index, pinned.Time = r.raft.applied(), r.presentTime()
	if len(r.pins.kept) == maxPins {
		oldest := r.pins.kept[0]
		r.pins.drop(func(kept *pin) bool { return kept == oldest })
	}
	frozen := state.Frozen()
	for database := range uint8(slot.Single + 1) {
		isHere := database == 0 || pinned.Slots.Contains(slot.In(database, nil))
		if isHere && step.Counted>>database&1 != 0 {
			state.ShareKeyCountsOf(frozen, database)
		}
	}
	r.pins.kept = append(r.pins.kept, &pin{
		id: step.ID, index: pinned.Index, view: engine.Share(r.cfg.Engine.NewSnapshot()), state: frozen,
		expires: r.cfg.now().Monotonic + internode.PinLife, hold: hold,
	})
	return pinned
}

// presentTime returns the time by which this leader treats keys as expired in a listing.
func (r *readPath) presentTime() int64 {
	if r.writes.evaluable {
		return r.writes.countingTime()
	}
	return r.raft.state.Meta().Time
}

// verdictOn reports whether the keys are still as in a pin, which may be nil. During a hold, no participant is
// prepared. Entries still finish the records of transactions and delete expired keys, which changes no listing, but
// they may also serve blocked clients.
func (r *readPath) verdictOn(p *pin) internode.PinVerdict {
	if p == nil {
		return internode.PinOutdated
	}
	keptByHold := r.pins.lasts(p.hold) && r.writes.evaluable && r.writes.evaluator.KeysWritten() <= p.index
	switch {
	case !keptByHold && p.index != r.raft.applied():
		return internode.PinOutdated
	case p.hold != nil && p.hold.delayed:
		return internode.PinCurrentByHold
	}
	return internode.PinCurrent
}

// pinnedRead returns the long read for a ReadPin, or nil if the pin is lost or the request is invalid.
func (r *readPath) pinnedRead(step *internode.PinStep, done Completion) *LongRead {
	p := r.pins.renew(step)
	if p == nil {
		return nil
	}
	reads := make([]command.Operation, len(done.Request.Operations))
	for i := range reads {
		read, ok := internode.PinnedRead(&done.Request.Operations[i])
		if !ok {
			return nil
		}
		reads[i] = read
	}
	// All shards use one time, unless another leader's clock is ahead: its time would hide keys that have not expired.
	state := p.state.FrozenAt(min(step.Time, r.presentTime()))
	return &LongRead{done: done, operations: reads, view: p.view.Borrow(), state: state}
}
