package replica

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/kv"
)

// A client that is blocked on keys of several shards waits at its own node, which pops for it: see package blocking.
// The node holds the places of such clients with a [command.Ticket] for each key, on a read that waits here. The leader
// answers that read when it is their turn, and clients that came later wait until the node sends its next ticket.
//
// Tickets only decide who is first. Losing one, as in a failover, loses no element.

const (
	// turnLife is for how long a ticket whose read has ended holds its places. Only a node that is lost, or waits for
	// another shard, takes that long to renew it.
	turnLife = time.Second
	// maxSerialElements is up to how many elements of one write are offered to one client at a time, so that the oldest
	// client also gets the first of them. Otherwise the clients that have waited longest all pop at once.
	maxSerialElements = 16
)

// lineKey is a key, named as kv.WaitedKey does, with the type of collection for which clients wait.
type lineKey struct {
	key string
	of  command.Type
}

func lineKeyOf(op *command.Operation, i int) lineKey {
	return lineKey{kv.WaitedKey(op.DB, op.Key(i)), op.Wait.Type}
}

func (k lineKey) compare(other lineKey) int {
	return cmp.Or(strings.Compare(k.key, other.key), cmp.Compare(k.of, other.of))
}

// line has the tickets for one key, at most one for each node.
type line struct {
	tickets []*ticket
	// filled is set from a write that leaves elements in the key, until a ticket's read finds none.
	filled bool
	// elements is what the last read has found. Until the key is empty again, burst is set once it has had more than
	// maxSerialElements, and busy once elements were added before the earlier ones were gone.
	elements    int
	burst, busy bool
}

// ticket is a [command.Ticket] with at least one client.
type ticket struct {
	*command.Ticket
	// wait is the last wait of the ticket's read, or nil. seen is when that read was last known to be here.
	wait *wait
	seen time.Duration
}

// before returns how many clients of the ticket have arrived before a client of a node. The lower node wins a tie, so
// that all leaders see the same order. A client that waits at the leader has node zero.
func (t *ticket) before(arrival int64, node katakv.NodeID) int {
	if t.Node < node {
		arrival++
	}
	n, _ := slices.BinarySearch(t.Arrivals, arrival)
	return n
}

// find returns the position of a node's ticket, or -1.
func (l *line) find(node katakv.NodeID) int {
	return slices.IndexFunc(l.tickets, func(t *ticket) bool { return t.Node == node })
}

// precedes reports whether a ticket has a client that has waited for longer than a request. l may be nil.
func (l *line) precedes(req *Request) bool {
	return l != nil && slices.ContainsFunc(l.tickets, func(t *ticket) bool { return t.before(req.blockedAt, 0) > 0 })
}

// observe records how many elements a ticket's read has found.
func (l *line) observe(elements int) {
	grew := l.elements > 0 && elements > l.elements
	l.busy = elements > 0 && (l.busy || grew)
	l.burst = elements > 0 && (l.burst || elements > maxSerialElements)
	l.elements, l.filled = elements, elements > 0
}

// turns returns how many clients of a ticket's node may pop now. local are the arrivals of the leader's own clients, in
// ascending order.
//
// A node may have clients that only its next ticket will show. Younger clients wait for that ticket, unless the key is
// busy: jobs would pile up meanwhile. A busy key also offers the elements that no ticket claims.
func (l *line) turns(t *ticket, local []int64) int {
	offered := min(l.elements, 1)
	if l.busy || l.burst {
		offered = l.elements
	}
	for i, arrival := range t.Arrivals {
		localAhead, _ := slices.BinarySearch(local, arrival+1) // they win a tie
		ahead := i + localAhead
		for _, other := range l.tickets {
			if other == t {
				continue
			}
			n := other.before(arrival, t.Node)
			if n == len(other.Arrivals) && !l.busy {
				return i
			}
			ahead += n
		}
		if ahead >= offered {
			return i
		}
	}
	if !l.busy {
		return len(t.Arrivals)
	}
	unclaimed := offered - len(local)
	for _, other := range l.tickets {
		unclaimed -= len(other.Arrivals)
	}
	return len(t.Arrivals) + max(unclaimed, 0)
}

// takeTurn records the ticket of a read that has found some number of elements, or nil. It returns the reply of the
// read: how many clients may pop, or nil if the read must wait.
func (w *writePath) takeTurn(req *Request, found *command.Reply) command.Reply {
	if found.Kind == command.ReplyError {
		return *found
	}
	if req.cancelled || !w.raft.leads {
		return timeoutReply
	}
	op, waits := &req.Operations[0], &w.waits
	key, next := lineKeyOf(op, 0), op.Wait.Ticket
	if len(next.Arrivals) == 0 {
		waits.dropTicket(key, next)
		return command.IntReply(0)
	}
	l := waits.line(key)
	at := l.find(next.Node)
	if at < 0 {
		at, l.tickets = len(l.tickets), append(l.tickets, &ticket{Ticket: next})
	}
	t := l.tickets[at]
	if next.Number < t.Number { // its cancellation is under way
		return timeoutReply
	}
	renewed, emptied := next.Number > t.Number, found.Int == 0
	if l.filled && (renewed || emptied) {
		waits.reopen(key)
	}
	t.Ticket, t.seen = next, w.cfg.now().Monotonic
	l.observe(int(found.Int))
	n := l.turns(t, w.localArrivals(key, l.elements))
	if n == 0 {
		return timeoutReply
	}
	return command.IntReply(int64(n))
}

// localArrivals returns since when the pops at this leader have waited for a key, in ascending order. It may leave out
// those for which the key has too few elements.
func (w *writePath) localArrivals(key lineKey, elements int) (arrivals []int64) {
	for _, q := range w.waits.byKey[key.key] {
		if !q.takes || q.of != key.of {
			continue
		}
		for _, x := range q.waits {
			if len(arrivals) == elements {
				break
			}
			if !x.over {
				arrivals = append(arrivals, x.blockedAt)
			}
		}
	}
	for _, requests := range [...][]*Request{w.blocked.requests, w.proposals.queue} {
		for _, req := range requests {
			if req.detained && req.takesFrom(key) {
				arrivals = append(arrivals, req.blockedAt)
			}
		}
	}
	slices.Sort(arrivals)
	return arrivals
}

// takesFrom reports whether a blocking command pops from a key.
func (r *Request) takesFrom(key lineKey) bool {
	op := &r.Operations[0]
	for i := range op.Wait.Keys {
		if op.Wait.Takes && lineKeyOf(op, i) == key {
			return true
		}
	}
	return false
}

// line returns the line of a key, and creates it if it is missing. The caller must then add a ticket.
func (w *waits) line(key lineKey) *line {
	if w.lines == nil {
		w.lines = make(map[lineKey]*line)
	}
	if w.lines[key] == nil {
		w.lines[key] = &line{}
	}
	return w.lines[key]
}

// keepTicket keeps the ticket of a read from expiring while the read waits as x.
func (w *waits) keepTicket(x *wait) {
	op := &x.Operations[0]
	l := w.lines[lineKeyOf(op, 0)]
	if l == nil {
		return
	}
	for _, t := range l.tickets {
		if t.Ticket == op.Wait.Ticket {
			t.wait = x
		}
	}
}

// dropTicket removes the ticket of last's node, unless it is newer than last.
func (w *waits) dropTicket(key lineKey, last *command.Ticket) {
	l := w.lines[key]
	if l == nil {
		return
	}
	at := l.find(last.Node)
	if at < 0 || l.tickets[at].Number > last.Number {
		return
	}
	l.tickets = slices.Delete(l.tickets, at, at+1)
	if len(l.tickets) == 0 {
		delete(w.lines, key)
	}
	w.reopen(key)
}

// expireTickets is called with each tick. It drops the tickets of nodes that have not returned from their turn. It also
// reopens the keys that have elements, since a client ahead in their lines may have gone.
func (w *waits) expireTickets(now time.Duration) {
	for key, l := range w.lines {
		if l.filled {
			w.reopen(key)
		}
		for _, t := range slices.Backward(l.tickets) {
			switch {
			case t.wait != nil && !t.wait.over:
				t.seen = now
			case now-t.seen >= turnLife:
				w.dropTicket(key, t.Ticket)
			}
		}
	}
}

// reopen makes the next evaluation offer the elements of a key to its blocked clients again.
func (w *waits) reopen(key lineKey) {
	if w.reopened == nil {
		w.reopened = make(map[lineKey]struct{})
	}
	w.reopened[key] = struct{}{}
}

// yieldsToTicket reports whether a blocking pop must not be executed yet, because it could take an element for which
// another node's client has waited longer. It then waits as for a locked key, until that key is reopened.
func (w *writePath) yieldsToTicket(req *Request) bool {
	if !req.waits() {
		return false
	}
	op := &req.Operations[0]
	req.blockedAt, req.detained = cmp.Or(req.blockedAt, w.cfg.now().Wall), true // until mayWait has its result
	if len(w.waits.lines) == 0 || !op.Wait.Takes || w.timedOut(req) {
		return false
	}
	for i := range op.Wait.Keys {
		l := w.waits.lines[lineKeyOf(op, i)]
		if l.precedes(req) && l.filled {
			w.setEnd(req)
			return true
		}
	}
	return false
}

// wouldOvertake reports whether a blocked pop must not be executed for a key on which it is next. That is so if older
// clients have emptied that key, and the pop could take from another one on which a ticket is ahead of it.
func (w *writePath) wouldOvertake(req *Request, key lineKey) (bool, error) {
	op := &req.Operations[0]
	if len(w.waits.lines) == 0 || op.Wait.Keys == 1 {
		return false, nil
	}
	var name []byte
	isBehind := false
	for i := range op.Wait.Keys {
		awaited := lineKeyOf(op, i)
		if awaited == key {
			name = op.Key(i)
		}
		isBehind = isBehind || w.waits.lines[awaited].precedes(req)
	}
	if !isBehind {
		return false, nil
	}
	count := internode.CountElements(name, key.of)
	count.DB, count.NoTouch = op.DB, true
	result, err := w.evaluator.Execute([]command.Operation{count}, kv.Options{})
	if err != nil || len(result.Replies) == 0 {
		return false, err
	}
	reply := &result.Replies[0]
	return reply.Err == nil && reply.Int == 0, nil
}

// serveReopened serves the clients that have waited behind tickets, within the entry at index, and wakes the reads of
// the remaining tickets.
func (w *writePath) serveReopened(requests []evaluated, index katakv.Index) (_ []evaluated, err error) {
	if len(w.waits.reopened) == 0 {
		return requests, nil
	}
	var pops, reads []*waitQueue
	for _, key := range slices.SortedFunc(maps.Keys(w.waits.reopened), lineKey.compare) {
		for _, q := range w.waits.byKey[key.key] {
			switch {
			case q.of != key.of:
			case q.takes:
				pops = append(pops, q)
			default:
				reads = append(reads, q)
			}
		}
	}
	requests, err = w.serve(pops, requests)
	if err != nil {
		return nil, err
	}
	requests, err = w.serveWaiting(requests, index)
	for _, q := range reads {
		w.waits.wake(q, index-1) // the entry may turn out to be empty
	}
	return requests, err
}
