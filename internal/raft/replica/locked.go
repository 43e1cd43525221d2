package replica

import (
	"slices"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

// A participant in a cross-shard transaction locks its keys from the entry that prepares it until the decision.
// Requests that use a locked key wait here, and are evaluated again whenever a transaction releases keys. So do
// participants of other transactions that are allowed to wait. Another leader would not know of these requests, so the
// end of a leadership refuses them like everything that was not proposed.

// blocked holds the requests that wait for locked keys.
type blocked struct {
	requests []*Request
	// tried are those that have met a lock while the present entry is evaluated. They stay in the queue until the entry
	// is accepted.
	tried []*Request
	// cold are those that have lacked data in memory instead.
	cold []*Request
	// releases is the number of [kv.Evaluator.Releases] at which all requests were blocked.
	releases int
	// allKeys is set while one of the requests waits for all prepared participants.
	allKeys bool
	// scheduled is set if a blocked or queued request may be a scheduled participant.
	scheduled bool
}

// block makes a request wait for locked keys. If it needs all keys of its slots, like FLUSHALL, no further participant
// is prepared until it was executed: it could starve otherwise.
func (w *writePath) block(req *Request, result *kv.Result) {
	if result.Stop == kv.StopCold {
		w.blocked.cold = append(w.blocked.cold, req)
		return
	}
	w.blocked.tried = append(w.blocked.tried, req) // see settleBlocked
	req.indexed = result.Blocker.Backlog
	if req.indexed {
		return
	}
	// The cause is recorded: a reserved key changes the error after a timeout, and a scheduled participant (a part of a
	// cross-shard transaction with a fixed time) must run again at that time.
	req.reserved = req.reserved || result.Blocker.Reservation
	req.scheduledAt = result.Blocker.Until
	w.blocked.scheduled = w.blocked.scheduled || req.scheduledAt != 0
	w.blocked.allKeys = w.blocked.allKeys || slices.ContainsFunc(req.Operations, needsAllKeys) || result.Blocker.AllKeys
}

// refusesParticipants reports whether new participants of cross-shard transactions are rejected. They are while a
// consistent snapshot or a clock step waits for all prepared ones to be decided.
func (w *writePath) refusesParticipants() bool {
	stepWaits := w.wantsShift() && !w.raft.state.Meta().Step.Pending
	return w.pause.frozen() || stepWaits
}

func needsAllKeys(op command.Operation) bool { return op.Writes() && op.UsesKeyspace() }

// settleBlocked is called once an evaluation is final. The requests that met a locked key in it join the list of
// blocked requests. If a transaction has released keys since the last call, all blocked requests return to the front of
// the queue, in the order of their arrival, to be evaluated again.
func (w *writePath) settleBlocked() {
	b := &w.blocked
	for _, req := range b.tried {
		if req.indexed { // it waits in the queue, so that released keys cause no further evaluation
			w.proposals.queue = append(w.proposals.queue, req)
		} else {
			b.requests = append(b.requests, req)
		}
	}
	b.tried = nil
	for _, req := range takeAll(&b.cold) {
		w.warmUps = append(w.warmUps, newWarmUp(req, w.evaluator.WarmUp(req.Operations)))
	}
	// Blocking pops that have yielded to a ticket wait here too, until their key is reopened.
	if releases := w.evaluator.Releases(); releases != b.releases || len(w.waits.reopened) > 0 {
		b.releases, w.waits.reopened = releases, nil
		w.unblock()
	}
}

// mustYield reports whether keys were released while requests wait for some. The entry must then take no further
// request, or a stream of transactions on one key would lock it again each time before those requests get their turn.
func (w *writePath) mustYield() bool {
	return len(w.blocked.requests)+len(w.blocked.tried) > 0 && w.evaluator.Releases() != w.blocked.releases
}

// retryReserved is called with each tick. It evaluates the blocked requests again if they may be waiting for time
// alone: for the reservation of a key to expire, or for the scheduled time of a transaction. No event signals either.
func (w *writePath) retryReserved() {
	if w.evaluator != nil && (w.evaluator.HasReservations() || w.blocked.scheduled) && !w.blocked.allKeys {
		w.unblock()
	}
}

// unblock moves all requests that wait for locked keys to the front of the queue, so that they are evaluated again
// before newer ones.
func (w *writePath) unblock() {
	b := &w.blocked
	if len(b.requests) > 0 {
		w.proposals.queue = slices.Concat(b.requests, w.proposals.queue)
	}
	b.requests, b.tried, b.allKeys = nil, nil, false
}
