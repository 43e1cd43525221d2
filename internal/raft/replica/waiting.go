package replica

import (
	"cmp"
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// The leader keeps the requests of clients that wait for elements in memory, by what command.Wait says of them. When an
// entry adds elements to a key, the same entry also contains the effects of the waiting requests that take them: the
// client that has waited longest is first, and later requests find the elements gone. Such a client gets its answer
// like any other whose write is in the log. Requests that only read change nothing: they are read again once the entry
// is applied; see waiting_reads.go.
//
// Another leader does not know who waits. So a leader that steps down refuses the waiting requests, certainly without
// effect, and their nodes send them to the next leader.

// waits holds the requests of blocked clients, such as BLPOP and XREAD BLOCK, that wait for elements.
type waits struct {
	// order lists the waits in the order of arrival, byKey those for each key, named as kv.WaitedKey does. Both may
	// still contain some that are over.
	order []*wait
	byKey map[string][]*waitQueue
	left  int    // number of waits that are not over
	added uint64 // number of the last wait
	// byID finds the waits that have a request id. Their node may send them again after it has lost the connection.
	byID map[string]*wait
	// tried lists the waits that the entry being evaluated has changed, so that undo can restore them if Raft refuses
	// the entry.
	tried []tried
	// replaced lists the requests that this entry has replaced by others with the same id.
	replaced []*Request
	// expired are the keys that this entry deletes after all its requests, because they have expired.
	expired []kv.Changed
	// unserved are the queues that this entry could not serve, because it had no capacity for more changes.
	unserved []*waitQueue
	// woken lists the reads that may find something once an entry is applied.
	woken []woken
	// claiming are the queues that wait for pending entries to become idle. Each tick sets claimsDue, and the next
	// evaluation serves them.
	claiming  []*waitQueue
	claimsDue bool
	// lines has the tickets of other clients, which wait at their nodes; see waiting_turns.go. reopened are the keys
	// whose tickets may no longer hold others back.
	lines    map[lineKey]*line
	reopened map[lineKey]struct{}
}

// waitQueue holds the waits for one key that compete for the same elements: once one of them finds nothing, those
// behind it find nothing either. Reads do not compete, and have a queue of their own.
type waitQueue struct {
	key   string
	of    command.Type
	takes bool
	group string
	// claims and minIdle are those of command.Wait.
	claims  bool
	minIdle int64
	waits   []*wait
}

// wait is a request that waits for elements, until it is over.
type wait struct {
	*Request
	number uint64 // in the order of arrival
	over   bool
	woken  bool // it is in waits.woken
}

// tried is an undo record: a wait that the entry being evaluated has changed, with its earlier value.
type tried struct {
	*wait
	before wait
}

// waits reports whether the request waits if it finds no elements.
func (r *Request) waits() bool { return len(r.Operations) == 1 && r.Operations[0].Wait != nil }

// add registers the request of a blocked client, such as BLPOP, at the end of the wait queue of each of its keys. A
// retry with the same request id takes over the earlier request's place in the queues. The change can be undone until
// the entry that is being evaluated is accepted.
func (w *waits) add(req *Request) *wait {
	if x := w.former(req); x != nil {
		w.replaced = append(w.replaced, x.Request)
		w.change(x, wait{Request: req})
		req.wait = x
		return x
	}
	if w.byKey == nil {
		w.byKey, w.byID = make(map[string][]*waitQueue), make(map[string]*wait)
	}
	// The wait starts as over and is activated by change below, so that undo ends it again.
	w.added++
	next := &wait{Request: req, number: w.added, over: true}
	req.wait = next
	op := &req.Operations[0]
	if op.Idempotent != nil {
		w.byID[string(op.Idempotent.ID)] = next
	}
	w.order = append(w.order, next)
	for i := range op.Wait.Keys {
		l := w.waitQueue(kv.WaitedKey(op.DB, op.Key(i)), op.Wait)
		l.waits = append(l.waits, next)
	}
	w.change(next, wait{Request: req})
	if op.Wait.Ticket != nil {
		w.keepTicket(next)
	}
	return next
}

// waitQueue returns the queue of clients that are blocked on a key in the way that d describes, and creates it if it is
// missing. Only clients that compete for the same elements share a queue, so serving can stop at the first one that
// finds nothing.
func (w *waits) waitQueue(key string, d *command.Wait) *waitQueue {
	for _, l := range w.byKey[key] {
		if l.of == d.Type && l.takes == d.Takes && l.group == d.Group &&
			l.claims == d.Claims && l.minIdle == d.MinIdle {
			return l
		}
	}
	l := &waitQueue{key: key, of: d.Type, takes: d.Takes, group: d.Group, claims: d.Claims, minIdle: d.MinIdle}
	if l.claims {
		w.claiming = append(w.claiming, l)
	}
	w.byKey[key] = append(w.byKey[key], l)
	return l
}

// Awaits reports whether a request waits for a key. It implements [kv.Awaited].
func (w *waits) Awaits(key []byte) bool { return w.left > 0 && len(w.byKey[string(key)]) > 0 }

// AwaitedIn returns the keys in a span on which clients are blocked, sorted so that the result is deterministic. It
// implements [kv.Awaited].
func (w *waits) AwaitedIn(span engine.Span) (keys []string) {
	for key := range w.byKey {
		if span.Contains([]byte(key)) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// former returns the active wait of a blocked request with the same request id, of which req is a retry, or nil.
func (w *waits) former(req *Request) *wait {
	idempotent := req.Operations[0].Idempotent
	if idempotent == nil {
		return nil
	}
	if x := w.byID[string(idempotent.ID)]; x != nil && !x.over {
		return x
	}
	return nil
}

// endFormer ends the wait of an earlier request with the same id as req. req is being answered, so the earlier one must
// get no element.
func (w *waits) endFormer(req *Request) {
	if x := w.former(req); x != nil {
		w.replaced = append(w.replaced, x.Request)
		w.end(x)
	}
}

// end ends a wait. undo can still restore it.
func (w *waits) end(x *wait) { w.change(x, wait{Request: x.Request, over: true}) }

// change sets a wait, and records its earlier value for undo.
func (w *waits) change(x *wait, to wait) {
	w.tried = append(w.tried, tried{x, *x})
	w.set(x, to)
}

// set overwrites the wait of a blocked client, except its number. It keeps left, the count of waits that are not over,
// correct.
func (w *waits) set(x *wait, to wait) {
	switch {
	case x.over && !to.over:
		w.left++
	case !x.over && to.over:
		w.left--
	}
	to.number = x.number
	*x = to
}

// settle makes the changes of the last entry final, and returns the requests that were replaced.
func (w *waits) settle() (replaced []*Request) {
	replaced, w.replaced, w.tried, w.expired, w.unserved = w.replaced, nil, w.tried[:0], nil, nil
	w.compact()
	return replaced
}

// undo restores the blocked clients to their state before the last evaluation, because Raft has refused its entry.
// Clients that the entry would have served wait again, and those that it added are removed.
func (w *waits) undo() {
	for _, t := range slices.Backward(w.tried) {
		w.set(t.wait, t.before)
	}
	w.replaced, w.tried, w.expired, w.unserved = nil, w.tried[:0], nil, nil
	w.compact()
}

// compact removes the ended waits of blocked clients from all lists. Waits are deleted lazily, once the ended ones are
// the majority, so the amortized cost for each is constant. Call it only between entries, since undo may need the waits
// that an entry has ended.
func (w *waits) compact() {
	if 2*w.left >= len(w.order) {
		return
	}
	over := func(x *wait) bool { return x.over }
	w.order = slices.DeleteFunc(w.order, over)
	maps.DeleteFunc(w.byID, func(_ string, x *wait) bool { return x.over })
	maps.DeleteFunc(w.byKey, func(key string, lines []*waitQueue) bool {
		lines = slices.DeleteFunc(lines, func(l *waitQueue) bool {
			l.waits = slices.DeleteFunc(l.waits, over)
			return len(l.waits) == 0
		})
		w.byKey[key] = lines
		return len(lines) == 0
	})
	w.claiming = slices.DeleteFunc(w.claiming, func(l *waitQueue) bool { return len(l.waits) == 0 })
}

// remove ends the waits of the blocked clients that pick selects, and returns their requests in the order of arrival.
// Unlike [waits.end], this cannot be undone.
func (w *waits) remove(pick func(*Request) bool) (removed []*Request) {
	for _, x := range w.order {
		if !x.over && pick(x.Request) {
			x.over = true
			w.left--
			removed = append(removed, x.Request)
		}
	}
	w.compact()
	return removed
}

// cancel ends the wait of a blocked client that has disconnected, and reports whether the request was waiting. This
// cannot be undone.
func (w *waits) cancel(req *Request) bool {
	x := req.wait
	if x == nil || x.over || x.Request != req { // another request may have replaced it
		return false
	}
	x.over = true
	w.left--
	w.compact()
	return true
}

// timeoutReply is the reply to a blocking command that has timed out, whatever it replies when it does not block.
var timeoutReply = command.Reply{Kind: command.ReplyNilArray}

// mayWait blocks the client of a command such as BLPOP if its evaluation has found no elements, and reports whether it
// did. If the command's timeout has passed, it replaces the reply with timeoutReply instead.
func (w *writePath) mayWait(req *Request, result *kv.Result) bool {
	if !req.waits() {
		return false
	}
	req.detained = false
	op, replies := &req.Operations[0], result.Replies
	if op.Wait.Ticket != nil {
		replies[0] = w.takeTurn(req, &replies[0])
	}
	// An empty reply that was stored for this request id is final: the request has already timed out.
	nothing := len(replies) == 1 && replies[0].NoElements() && !result.Recalled
	if !nothing || w.timedOut(req) {
		if nothing {
			replies[0] = timeoutReply
			// Store the timeout under the request id, so that a late retry cannot take an element.
			if op.Idempotent != nil {
				w.evaluator.RememberTimeout(op, &timeoutReply)
			}
		}
		w.waits.endFormer(req) // an earlier attempt with this request id must not get an element any more
		return false
	}
	w.setEnd(req) // starts the command's timeout, unless the router has set a deadline
	w.waits.add(req)
	return true
}

// setEnd sets until when a request waits, if the router did not know this node's clock.
func (w *writePath) setEnd(req *Request) {
	if timeout := req.Operations[0].Wait.Timeout; req.Until == 0 && timeout != 0 {
		req.Until = w.cfg.now().Monotonic + timeout
	}
}

// settleWaits makes final how the last entry has changed the blocked clients, once Raft can no longer refuse it.
// Requests that a retry has replaced get an error. Two kinds of blocked requests are queued for another evaluation:
// those that did not fit into the entry, and consumer group reads of a stream that has expired, which must now fail.
func (w *writePath) settleWaits() {
	again := w.waits.unserved
	for _, gone := range w.waits.expired {
		for _, l := range w.waits.byKey[gone.Key] {
			if l.group != "" {
				again = append(again, l)
			}
		}
	}
	var requeued []*wait
	for _, l := range again {
		for _, x := range l.waits {
			if !x.over {
				w.waits.end(x)
				requeued = append(requeued, x)
			}
		}
	}
	slices.SortFunc(requeued, func(a, b *wait) int { return cmp.Compare(a.number, b.number) })
	for _, x := range requeued {
		x.detained = true
		w.proposals.queue = append(w.proposals.queue, x.Request)
	}
	for _, req := range w.waits.settle() {
		w.refuse(req, katakv.Errorf(katakv.CodeTryAgain, "superseded by a retry with the same request id"))
	}
}
