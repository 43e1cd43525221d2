package replica

import (
	"cmp"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

// A blocked command takes from the first of its keys that has elements, whichever key it is served for. So if several
// keys are filled at once, their queues are served together, in the order of arrival. Served key by key, a client could
// take the element of an older one in another queue.

// serveWaiting serves the clients that are blocked on keys which were written since its last call, within the entry at
// index that is being evaluated. Commands that take elements, like BLPOP, are executed and appended to requests.
// Blocking reads, like XREAD, are woken to run once the entry is applied. A served command, like BLMOVE, may write
// another awaited key, so the loop continues until no changed key is left.
func (w *writePath) serveWaiting(requests []evaluated, index katakv.Index) (_ []evaluated, err error) {
	if w.waits.left == 0 {
		return requests, nil
	}
	changed := w.evaluator.Changed()
	for len(changed) > 0 {
		var queues []*waitQueue
		offered := make(map[string]bool)
		for _, now := range changed {
			queues, offered[now.Key] = w.offer(now, index, queues), true
		}
		earlier := len(requests)
		requests, err = w.serve(queues, requests)
		if err != nil {
			return nil, err
		}
		// The served commands have changed the offered keys too, but have added elements only to their destinations.
		for _, served := range requests[earlier:] {
			op := &served.Operations[0]
			for i := op.Wait.Keys; i < op.NumKeys(); i++ {
				delete(offered, kv.WaitedKey(op.DB, op.Key(i)))
			}
		}
		changed = slices.DeleteFunc(w.evaluator.Changed(), func(c kv.Changed) bool { return offered[c.Key] })
	}
	return requests, nil
}

// offer wakes the reads that wait for a key which the entry at index changes, and appends the key's other queues.
func (w *writePath) offer(now kv.Changed, index katakv.Index, queues []*waitQueue) []*waitQueue {
	if l := w.waits.lines[lineKey{now.Key, now.Type}]; l != nil {
		l.filled = true
	}
	for _, l := range w.waits.byKey[now.Key] {
		switch {
		// A consumer group read is also executed if the key holds no stream any more, so that it fails.
		case l.takes && (l.of == now.Type || l.group != ""):
			queues = append(queues, l)
		case l.of == now.Type && w.evaluator.MayHaveNewEntries(now.Key):
			w.waits.wake(l, index)
		}
	}
	return queues
}

// servingDue reports whether an evaluation is needed for the requests that wait for idle entries, or behind tickets.
func (w *writePath) servingDue() bool {
	due := w.waits.claimsDue && w.waits.left > 0 || len(w.waits.reopened) > 0
	return due && !w.raft.refusing && w.mayEvaluate()
}

// serveClaims serves the blocked stream consumers that claim pending entries once those have been idle long enough, and
// appends them to requests. That happens by time alone, without a write, so it is checked once for each tick.
func (w *writePath) serveClaims(requests []evaluated) (_ []evaluated, err error) {
	if !w.waits.claimsDue {
		return requests, nil
	}
	w.waits.claimsDue = false
	requests, err = w.serve(w.waits.claiming, requests)
	w.evaluator.Changed() // discards the changed keys: a claim adds nothing for other blocked clients
	return requests, err
}

// serve executes the commands of the clients that are blocked in some queues, oldest first, and appends those that get
// elements to requests. A queue ends at the first client that is not served, since the rest would not be either.
func (w *writePath) serve(queues []*waitQueue, requests []evaluated) ([]evaluated, error) {
	if w.target.Closed { // the cluster is read-only: the next tick refuses these clients
		return requests, nil
	}
	var cursors []waitCursor
	for _, l := range queues {
		cursors = insertCursor(cursors, waitCursor{l, l.waits})
	}
	for len(cursors) > 0 {
		oldest := cursors[0]
		cursors = slices.Delete(cursors, 0, 1)
		if x := oldest.rest[0]; !x.over { // it may have been served for another key
			replies, err := w.executeBlocked(x, oldest.queue)
			if err != nil {
				return nil, err
			}
			if replies == nil {
				continue
			}
			w.waits.end(x)
			requests = append(requests, evaluated{Request: x.Request, replies: replies, bytes: replies[0].Bytes()})
		}
		cursors = insertCursor(cursors, oldest)
	}
	return requests, nil
}

// executeBlocked executes the command of the first client of a queue. It returns no replies if that finds nothing, or
// must wait for the clients of a ticket or for another entry.
func (w *writePath) executeBlocked(x *wait, l *waitQueue) ([]command.Reply, error) {
	key := lineKey{l.key, l.of}
	if w.waits.lines[key].precedes(x.Request) {
		return nil, nil
	}
	overtakes, err := w.wouldOvertake(x.Request, key)
	if overtakes || err != nil {
		return nil, err
	}
	result, err := w.evaluator.Execute(x.Operations, kv.Options{DefersLongReads: x.deferrals < maxDeferrals})
	switch {
	case err != nil:
		return nil, err
	case len(result.Replies) == 0: // the entry is full, or a key is locked: see settleWaits
		w.waits.unserved = append(w.waits.unserved, l)
		return nil, nil
	case result.Replies[0].NoElements():
		return nil, nil
	}
	return result.Replies, nil
}

// waitCursor is the part of a queue that is still to be served.
type waitCursor struct {
	queue *waitQueue
	rest  []*wait
}

// insertCursor moves c to its first client that still waits, and inserts it into cursors, which are sorted by the
// arrival of those clients. It leaves c out if it has no such client, or is there already.
func insertCursor(cursors []waitCursor, c waitCursor) []waitCursor {
	first := slices.IndexFunc(c.rest, func(x *wait) bool { return !x.over })
	if first < 0 {
		return cursors
	}
	c.rest = c.rest[first:]
	at, found := slices.BinarySearchFunc(cursors, c, func(a, b waitCursor) int {
		return cmp.Or(cmp.Compare(a.rest[0].number, b.rest[0].number), strings.Compare(a.queue.key, b.queue.key))
	})
	if found {
		return cursors
	}
	return slices.Insert(cursors, at, c)
}
