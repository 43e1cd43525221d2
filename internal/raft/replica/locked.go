package replica

import (
	"slices"

	"github.com/katakv/katakv/internal/store/command"
)

// Between the log entry of a transaction's part and its decision, the keys of the part are locked. Requests that use
// one of them wait here, and are evaluated again whenever a transaction has released its keys. Parts of transactions
// that may wait do the same. Another leader would not know of them, so the end of a leadership refuses them like
// everything that was not proposed.

// blocked holds the requests that wait for locked keys.
type blocked struct {
	requests []*Request
	// tried are those that have met a lock while the present entry is evaluated. They stay in the queue until the entry
	// is accepted.
	tried []*Request
	// releases is the number of [kv.Evaluator.Releases] at which all requests were blocked.
	releases int
	// allKeys is set while one of the requests waits for all parts.
	allKeys bool
	// scheduled is set if a blocked or queued request may be a scheduled part.
	scheduled bool
}

// block makes a request wait for locked keys. If it is one like FLUSHALL, which waits for all parts in its slots, no
// further part is accepted until it was executed.
func (r *Replica) block(req *Request) {
	req.reserved = req.reserved || r.evaluator.BlockedByReservation()
	req.scheduledAt = r.evaluator.BlockedUntil()
	r.blocked.scheduled = r.blocked.scheduled || req.scheduledAt != 0
	r.blocked.tried = append(r.blocked.tried, req)
	r.blocked.allKeys = r.blocked.allKeys || slices.ContainsFunc(req.Operations, needsAllKeys)
	r.refuseParts()
}

// refuseParts tells the evaluator whether to reject new parts: while a request or a snapshot waits for all open ones.
func (r *Replica) refuseParts() {
	if r.evaluator != nil {
		r.evaluator.RefuseParts = r.blocked.allKeys || r.frozen()
	}
}

func needsAllKeys(op command.Operation) bool { return op.Writes() && op.UsesKeyspace() }

// settleBlocked makes final which requests wait since the last entry. If a transaction has released its keys since, all
// of them return to the front of the queue, in the order of their arrival.
func (r *Replica) settleBlocked() {
	b := &r.blocked
	b.requests, b.tried = append(b.requests, b.tried...), nil
	if releases := r.evaluator.Releases(); releases != b.releases {
		b.releases = releases
		r.unblock()
	}
}

// mustYield reports whether keys were released while requests wait for some. The entry must then take no further
// request, or a stream of transactions on one key would lock it again each time before those requests get their turn.
func (r *Replica) mustYield() bool {
	return len(r.blocked.requests)+len(r.blocked.tried) > 0 && r.evaluator.Releases() != r.blocked.releases
}

// retryReserved lets blocked requests be evaluated again if they may wait for a reservation, which may have expired,
// or for their scheduled time.
func (r *Replica) retryReserved() {
	if r.evaluator != nil && (r.evaluator.HasReservations() || r.blocked.scheduled) && !r.blocked.allKeys {
		r.unblock()
	}
}

// unblock lets all blocked requests be evaluated again.
func (r *Replica) unblock() {
	b := &r.blocked
	if len(b.requests) > 0 {
		r.proposals.queue = slices.Concat(b.requests, r.proposals.queue)
	}
	b.requests, b.tried, b.allKeys = nil, nil, false
	r.refuseParts()
}

// awaitParts makes a read that needs all keys of some slots wait for the decisions on the parts that were logged before
// it, and reports whether it did. Later transactions do not delay it. A follower refers it to the leader.
func (r *Replica) awaitParts(q read, out *Output) bool {
	if r.state.Meta().Transactions == 0 || !slices.ContainsFunc(q.Operations, usesKeyspace) {
		return false
	}
	if !r.leads {
		out.Completions = append(out.Completions, r.referToLeader(q))
		return true
	}
	if q.parts == 0 {
		q.parts = r.state.Meta().Applied
	}
	if !r.state.HasParts(q.parts) {
		return false
	}
	r.reads.awaitingParts = append(r.reads.awaitingParts, q)
	return true
}

func usesKeyspace(op command.Operation) bool { return op.UsesKeyspace() }
