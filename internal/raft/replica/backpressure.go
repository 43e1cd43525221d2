package replica

import "slices"

// While a leader's search indexes lag too far behind, or its throttle is exhausted, new writes stay in its queue. Reads
// and the steps that end transactions overtake them, as they overtake writes that wait for locked keys.

func (w *writePath) backlogged() bool {
	return w.throttle.exhausted() || w.cfg.Backlogged != nil && w.cfg.Backlogged(w.raft.shard)
}

func exemptFromBackpressure(req *Request) bool { return !req.Writes() || req.EndsTransactions() }

// hasAdmitted reports whether a queued request may be evaluated.
func (w *writePath) hasAdmitted() bool {
	queue := w.proposals.queue
	return len(queue) > 0 && (!w.backlogged() || slices.ContainsFunc(queue, exemptFromBackpressure))
}

// admitted returns the queued requests that may be evaluated now, which are a prefix of the queue. Normally that is all
// of them. Under backpressure (lagging search indexes, or the throttle of a nearly full disk), new writes wait. Reads,
// and the steps that end transactions and so release locks, are then moved to the front, and both groups keep their
// order.
func (w *writePath) admitted() []*Request {
	queue := w.proposals.queue
	if !w.backlogged() {
		return queue
	}
	n := 0
	for i, req := range queue {
		if exemptFromBackpressure(req) {
			copy(queue[n+1:], queue[n:i])
			queue[n] = req
			n++
		}
	}
	return queue[:n]
}
