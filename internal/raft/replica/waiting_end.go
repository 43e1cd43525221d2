package replica

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

var errDisconnected = katakv.Errorf(katakv.CodeClusterDown, "the client disconnected; nothing was changed")

// timedOut reports whether a request's deadline has passed, or its client no longer waits.
func (w *writePath) timedOut(req *Request) bool {
	return req.cancelled || req.Until != 0 && w.cfg.now().Monotonic >= req.Until
}

// endWaits is called with each tick, and ends the waits of blocked clients whose timeout has passed. The timeout reply
// is sent like a strong read, after this replica has confirmed that it still leads, since another leader may have
// elements for the client. A request that may be retried is evaluated once more instead, so that the log stores its
// reply. A blocking read, like XREAD, is executed once more.
func (w *writePath) endWaits() {
	w.waits.expireTickets(w.cfg.now().Monotonic)
	if w.waits.left == 0 {
		return
	}
	w.waits.claimsDue = len(w.waits.claiming) > 0
	if w.target.Closed { // now read-only: blocked pops would take elements that the cluster itself writes
		takes := func(req *Request) bool { return req.Operations[0].Wait.Takes }
		for _, req := range w.waits.remove(takes) {
			w.answered = append(w.answered, Completion{Request: req, Index: w.raft.applied(), Err: katakv.Errorf(
				katakv.CodeClosed, "the cluster became read-only while this command was blocked")})
		}
	}
	var over []evaluated
	for _, req := range w.waits.remove(w.timedOut) {
		if !req.Operations[0].Wait.Takes {
			w.reads.queue = append(w.reads.queue, read{Request: req, waited: true})
			continue
		}
		if idempotent := req.Operations[0].Idempotent; idempotent != nil && idempotent.MayHaveOtherAttempts() {
			w.proposals.queue = append(w.proposals.queue, req)
			continue
		}
		over = append(over, evaluated{Request: req, replies: []command.Reply{timeoutReply}})
	}
	w.answerWithoutEntry(over, w.raft.nextIndex()-1)
}

// refuseWaits fails the requests of all blocked clients with err, so that their routers send them again, to the next
// leader or another shard. The completion's index shows the router that no reply was stored for the request up to
// there.
func (w *writePath) refuseWaits(err *katakv.Error, out []Completion) []Completion {
	w.waits.lines, w.waits.reopened = nil, nil
	for _, req := range w.waits.remove(func(*Request) bool { return true }) {
		out = append(out, Completion{Request: req, Index: w.raft.applied(), Err: err})
	}
	return out
}

// Cancel drops a request whose client has disconnected, and completes it with an error, if it is queued or waits for
// elements or locks. A write that is already proposed cannot be cancelled.
func (r *Replica) Cancel(req *Request) {
	if req.waits() && req.Operations[0].Wait.Ticket != nil {
		op := &req.Operations[0]
		r.writes.waits.dropTicket(lineKeyOf(op, 0), op.Wait.Ticket)
	}
	found := r.writes.waits.cancel(req)
	if at := slices.Index(r.writes.blocked.requests, req); at >= 0 {
		found = true
		r.writes.blocked.requests = slices.Delete(r.writes.blocked.requests, at, at+1)
	}
	if !found {
		if at := slices.Index(r.writes.proposals.queue, req); at >= 0 {
			found = true
			r.writes.proposals.queue = slices.Delete(r.writes.proposals.queue, at, at+1)
		}
	}
	switch {
	case found:
		r.writes.refuse(req, errDisconnected)
	case req.warming:
		req.cancelled = true
	case req.waits() && !req.Operations[0].Wait.Takes:
		req.cancelled = true // a blocking read that is on the read path: it must not begin to wait again
	}
}
