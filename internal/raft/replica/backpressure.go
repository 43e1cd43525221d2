package replica

import (
	"slices"
	"time"

	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
)

// Under backpressure, writes stay in the leader's queue: all new ones while the throttle of a nearly full disk is
// exhausted or a listing holds them (pins.go), and those that have turned out to write indexed keys while the search
// indexes lag too far behind. Other requests overtake them, as they overtake writes that wait for locked keys.

// backlogNotice is how long before a delayed write's deadline the node reports large work. Gossip needs that time.
const backlogNotice = time.Second

// backlog returns the keys whose writes must wait for the search indexes, or nil.
func (w *writePath) backlog() *dirtykeys.Filter {
	if w.cfg.Backlog == nil {
		return nil
	}
	return w.cfg.Backlog(w.raft.shard)
}

// backpressure returns which requests may be evaluated now, or nil if all may.
func (w *writePath) backpressure() (admits func(*Request) bool) {
	switch {
	case w.throttle.exhausted():
		return func(req *Request) bool { return !req.Writes() || req.EndsTransactions() }
	// A hold also refuses the participants that wait for the indexes, or they would keep their locks on other shards.
	case w.pins.holdsWrites():
		return passesHold
	case w.backlog() != nil && w.pins.holdsParticipants():
		return func(req *Request) bool { return !req.indexed || passesHold(req) }
	case w.backlog() != nil:
		return func(req *Request) bool { return !req.indexed }
	}
	return nil
}

// hasAdmitted reports whether a queued request may be evaluated.
func (w *writePath) hasAdmitted() bool {
	if len(w.proposals.queue) == 0 {
		return false
	}
	admits := w.backpressure()
	return admits == nil || slices.ContainsFunc(w.proposals.queue, admits)
}

// admitted returns the queued requests that may be evaluated now, which are a prefix of the queue. Normally that is all
// of them. Under backpressure they are moved to the front, and both groups keep their order.
func (w *writePath) admitted() []*Request {
	queue, admits := w.proposals.queue, w.backpressure()
	if admits == nil {
		return queue
	}
	n := 0
	for i, req := range queue {
		if admits(req) {
			copy(queue[n+1:], queue[n:i])
			queue[n] = req
			n++
		}
	}
	return queue[:n]
}

// reportBacklog is called with each tick. If a write is about to time out because of the search indexes, it reports
// large work, for which routers give their requests more time.
func (w *writePath) reportBacklog() {
	endangered := func(req *Request) bool { return req.indexed && req.Until-w.cfg.now().Monotonic < backlogNotice }
	if slices.ContainsFunc(w.proposals.queue, endangered) {
		w.cfg.reportBusy(0)
	}
}
