package replica

import (
	"slices"

	"github.com/katakv/katakv/internal/store/kv/layout"
)

// planEntry returns the timestamps of the next entry, and the prefix of the queue that the entry may take. Normally
// that is the current time and all admitted requests. The exception is a scheduled participant: a part of a cross-shard
// transaction that was computed for a fixed future time, to avoid conflicts with expiring keys.
func (w *writePath) planEntry() (layout.Stamp, []*Request) {
	stamp, b, p := w.clocks.stamp(w.cfg.now()), &w.blocked, &w.proposals
	w.evaluator.SetBacklog(w.backlog())
	if !b.scheduled {
		return stamp, w.admitted()
	}
	first := firstScheduled(b.requests, p.queue)
	if b.scheduled = first != nil; first == nil || first.scheduledAt > stamp.Time {
		return stamp, w.admitted()
	}
	// A scheduled participant that is due goes first, in an entry of its own with the time for which it was computed;
	// see [kv.Blocker.Until]. Although that time has passed, no reply has depended on a later one: a reply
	// that shows a key as expired needs an entry, and so comes after this one.
	isFirst := func(req *Request) bool { return req == first }
	b.requests = slices.DeleteFunc(b.requests, isFirst)
	p.queue = slices.Insert(slices.DeleteFunc(p.queue, isFirst), 0, first)
	stamp.Time, first.scheduledAt = first.scheduledAt, 0
	w.evaluator.SetBacklog(nil) // it would miss its time
	return stamp, p.queue[:1]
}

// firstScheduled returns the transaction participant that is scheduled for the earliest time, or nil if no request in
// the lists is scheduled.
func firstScheduled(lists ...[]*Request) (first *Request) {
	for _, list := range lists {
		for _, req := range list {
			if req.scheduledAt != 0 && (first == nil || req.scheduledAt < first.scheduledAt) {
				first = req
			}
		}
	}
	return first
}
