package blocking

import (
	"container/list"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// minWaitersToSkip is how many clients must wait for each key before a new one skips its first attempt. Fewer clients
// cause little load, and skipping delays an error such as WRONGTYPE until the next sweep.
const minWaitersToSkip = 8

// Streams are polled in addition to their watch, once in so many sweeps.
const (
	streamPollSweeps = 50 // a group may have been deleted or set back
	claimPollSweeps  = 2  // with CLAIM, entries become idle without a write
)

// source is a key, together with all that decides whether its elements satisfy a blocked command. Clients with equal
// sources share a queue.
type source struct {
	db  uint8
	key string
	// These are the fields of [command.Wait].
	of            command.Type
	takes, claims bool
	group         string
	minIdle       int64
	// after is the id after which an XREAD reads.
	after string
}

func (s *source) inGroup() bool { return s.takes && s.of == command.TypeStream }

// queue holds the clients of one source in order of arrival.
//
// Invariant: a queue is in queues.unsettled if it has no watch or no client, or belongs to a stream.
type queue struct {
	source
	clients list.List // of *client
	watch   *watch    // nil: the source may have elements
	checked *check    // the newest attempt that found it empty
	// confirmation is the newest read for a client that has timed out; see [waiter.requestConfirmations].
	confirmation *confirmation
	// pollAt is the sweep from which a stream needs another attempt despite its watch.
	pollAt    uint64
	consumers consumers
	// permits is the semaphore of [waiter.acquirePermit].
	permits chan struct{}
	// relayed is set once a woken reader of a stream has left since the last empty attempt.
	relayed bool
	// turn is the arrival up to which clients may pop, or zero. It lasts until the sweep turnEnds at most.
	turn, turnEnds uint64
	// serial is set if the turn is for one client.
	serial bool
	// spare is how many further pops need no turn, because the key has more elements than blocked clients.
	spare int64
	// unused is set by a sweep that finds no client. The queue lasts until the next one, since workers return at once.
	unused bool
	// covered is the last sweep that woke one of the clients.
	covered uint64
}

// watch is a read that blocks at a shard's leader.
type watch struct {
	queue *queue
	after string // for a stream: the id after which it waits for entries
	// ticket is set for a list or sorted set. listed has the arrival of each client in it.
	ticket *command.Ticket
	listed []uint64
	stop   func()
}

// check is an attempt that found all its sources empty with strong reads.
type check struct {
	// arrivals is the number of clients that had joined when it began. It is valid for those.
	arrivals uint64
	served   []katakv.Served
}

// client is a blocked command.
type client struct {
	places   []place
	arrival  uint64
	since    int64 // the time of arrival, in milliseconds since 1970
	consumer string
	wake     func()
	// woken is set from a wake-up until the client sleeps again. Others rely on its attempt meanwhile.
	asleep, woken bool
	// skipped is set while the client has completed no attempt of its own.
	skipped bool
	// stuck is set while the client is in an attempt that has outlasted its turn.
	stuck bool
}

// place is a client's position in a queue.
type place struct {
	*queue
	element *list.Element
}

// unchecked reports whether one of the client's sources has not been found empty since its arrival.
func (c *client) unchecked() bool {
	return c.skipped && slices.ContainsFunc(c.places, func(p place) bool {
		return p.checked == nil || p.checked.arrivals < c.arrival
	})
}

// sharedChecks returns the distinct attempts of other clients that have found c's keys empty, and so replace the
// attempt that c has skipped. It returns nil if c has made an attempt of its own.
func (c *client) sharedChecks() (checks []*check) {
	for _, p := range c.places {
		if c.skipped && p.checked != nil && !slices.Contains(checks, p.checked) {
			checks = append(checks, p.checked)
		}
	}
	return checks
}

// rouse wakes a blocked client for another attempt at its command if it sleeps, and reports whether it did. It marks
// the client as woken, so that the client passes the wake-up on to the next one when it leaves its queues.
func (c *client) rouse() bool {
	if !c.asleep {
		return false
	}
	c.asleep, c.woken = false, true
	c.wake()
	return true
}

// each iterates over the clients in order of arrival.
func (q *queue) each(yield func(*client) bool) {
	for e := q.clients.Front(); e != nil; e = e.Next() {
		if !yield(e.Value.(*client)) {
			return
		}
	}
}

// rouse wakes the n sleeping clients that have waited longest, and returns the last of them, or nil.
func (q *queue) rouse(n int) (last *client) {
	for e := q.clients.Front(); e != nil && n > 0; e = e.Next() {
		if c := e.Value.(*client); c.rouse() {
			last = c
			n--
		}
	}
	return last
}

// queues decides which clients make an attempt, and which watches run. It has no clock, lock or goroutine. Its effects
// are the calls of startWatch, watch.stop and client.wake, which must not block.
type queues struct {
	startWatch func(*watch) (stop func())

	bySource  map[source]*queue
	unsettled map[*queue]struct{}
	// skippers includes every sleeping client that is unchecked.
	skippers         []*client
	arrivals, sweeps uint64
	// tickets is the number of the last ticket, and lastSince the since of the last client.
	tickets, lastSince int64
}

func newQueues(startWatch func(*watch) (stop func())) *queues {
	return &queues{startWatch: startWatch, bySource: make(map[source]*queue), unsettled: make(map[*queue]struct{})}
}

// join adds a newly blocked client to the queue of each of its keys, and creates missing queues. Unless the returned
// client is asleep, it must make a non-blocking attempt. With maySkip it starts asleep if every queue has a running
// watch and at least minWaitersToSkip clients, which spares the shards an attempt for each idle worker. A group's
// consumer must also have reset its idle time recently.
func (qs *queues) join(sources []source, now int64, consumer string, maySkip bool, wake func()) *client {
	qs.arrivals++
	qs.lastSince = max(qs.lastSince, now) // the wall clock may go back
	c := &client{
		places: make([]place, len(sources)), arrival: qs.arrivals, since: qs.lastSince, consumer: consumer, wake: wake,
	}
	for i, s := range sources {
		q := qs.bySource[s]
		if q == nil {
			q = &queue{source: s}
			// Sweeps visit the unsettled queues, which include all that have no watch.
			qs.bySource[s], qs.unsettled[q] = q, struct{}{}
		}
		maySkip = maySkip && q.watch != nil && q.spare <= 0 && q.clients.Len() >= minWaitersToSkip &&
			(!s.inGroup() || q.consumers.fresh(consumer, qs.sweeps))
		c.places[i], q.unused = place{q, q.clients.PushBack(c)}, false
	}
	if maySkip {
		c.asleep, c.skipped = true, true
		qs.skippers = append(qs.skippers, c)
	}
	return c
}

// sleep puts a blocked client to sleep after an attempt that has found nothing, and makes sure that each of its keys
// has a watch: a read that blocks at the shard's leader. after returns the stream id for the watch of the i-th key.
// checked records the attempt for clients that have skipped theirs, and is nil if it proves nothing for them.
//
// Elements may have arrived since the attempt. No wake-up is lost, because a new watch then fires at once.
func (qs *queues) sleep(c *client, after func(i int) string, checked *check) {
	c.asleep, c.woken, c.skipped, c.stuck = true, false, false, false
	for i, p := range c.places {
		if checked != nil && (p.checked == nil || p.checked.arrivals < checked.arrivals) {
			p.checked = checked
		}
		if p.takesTurns() {
			qs.renewTicket(p.queue)
			continue
		}
		if p.inGroup() {
			p.consumers.written(c, uint64(p.clients.Len()), qs.sweeps)
		}
		// A stream needs another attempt at sweep pollAt despite its watch. Clearing relayed ends the doubling of
		// wake-ups in leave.
		if p.relayed, p.pollAt = false, qs.sweeps+streamPollSweeps; p.claims {
			p.pollAt = qs.sweeps + claimPollSweeps
		}
		id := after(i)
		if p.watch != nil {
			if p.watch.after == id {
				continue
			}
			p.watch.stop() // the stream may have been replaced by one with lower ids
		}
		p.watch = &watch{queue: p.queue, after: id}
		p.watch.stop = qs.startWatch(p.watch)
	}
}

// needsAttempt reports whether a source may have elements that no watch will announce.
func (qs *queues) needsAttempt(q *queue) bool {
	return q.watch == nil && q.turn == 0 || q.of == command.TypeStream && qs.sweeps >= q.pollAt
}

// leave removes a client whose blocking command has ended from its queues. That may end a turn. The watch of a stream
// wakes only one consumer, so a client that was woken passes the wake-up on to the next. failed says that the client's
// attempt has returned an error.
func (qs *queues) leave(c *client, failed bool) {
	c.asleep = false
	for _, p := range c.places {
		if p.clients.Remove(p.element); p.clients.Len() == 0 {
			// Sweeps visit the unsettled queues, and remove this one if it stays empty.
			qs.unsettled[p.queue] = struct{}{}
		}
		if p.takesTurns() {
			if c.woken || p.turn != 0 {
				qs.renewTicket(p.queue)
			}
			continue
		}
		if c.woken && qs.needsAttempt(p.queue) {
			// More elements may be left. From the second one on, wake-ups double, so that a burst of n elements is
			// delivered in log n rounds.
			if p.rouse(1); p.relayed {
				p.rouse(1)
			}
			p.relayed = true
		}
	}
	if failed && c.skipped { // other clients that skipped their attempt relied on this one, and must make their own
		for _, other := range qs.skippers {
			if other.asleep && other.unchecked() {
				other.rouse()
			}
		}
	}
}

// watchEnded handles the end of a watch, the blocking read that the clients of one key share. If the key has elements,
// it wakes the clients whose turn it is, the longest-waiting consumer of a group, or all clients if they only read.
// After an error only the next sweep wakes a client, to pace the retries.
func (qs *queues) watchEnded(w *watch, reply *command.Reply) {
	q := w.queue
	if q.watch != w {
		return // it was stopped
	}
	q.watch, qs.unsettled[q] = nil, struct{}{}
	fired := reply.Kind != command.ReplyError && !reply.NoElements()
	switch {
	case fired && q.takesTurns():
		qs.beginTurn(w, max(int(reply.Int), 1))
	case fired && q.takes:
		q.rouse(1)
	case fired:
		q.rouse(q.clients.Len())
	}
}

// sweep is the periodic pass over the queues of blocked clients. It wakes just enough clients for one attempt on each
// key that needs one: a key whose clients have skipped their attempt, one without a watch, or a stream that is due for
// a poll. So a woken client that is stuck on another shard delays its queues only until the next sweep.
//
// An empty queue is removed only by the second sweep that finds it, because workers usually block again at once.
func (qs *queues) sweep() {
	qs.sweeps++
	// Skippers stay listed until they wake, or others have found all their keys empty. cover marks the queues of a
	// woken client with this sweep's number, so that the sweep wakes no further client for them.
	qs.skippers = slices.DeleteFunc(qs.skippers, func(c *client) bool { return !c.asleep || !c.unchecked() })
	for _, c := range qs.skippers {
		if slices.ContainsFunc(c.places, func(p place) bool { return p.covered != qs.sweeps }) {
			c.rouse()
			qs.cover(c)
		}
	}
	// unsettled has the queues that may need attention: those without a watch or clients, and those of streams.
	for q := range qs.unsettled {
		switch {
		case q.unused:
			qs.remove(q)
		case q.clients.Len() == 0:
			q.unused = true
		case q.watch != nil && q.of != command.TypeStream:
			delete(qs.unsettled, q)
		case q.turn != 0 && qs.sweeps >= q.turnEnds:
			qs.abandonTurn(q)
		case qs.needsAttempt(q) && q.covered != qs.sweeps:
			if c := q.rouse(1); c != nil {
				qs.cover(c)
			}
		}
	}
}

// cover records that a client woken by this sweep is about to try its sources.
func (qs *queues) cover(c *client) {
	for _, p := range c.places {
		p.covered = qs.sweeps
	}
}

// remove deletes a key's queue that has no blocked clients left, and cancels its watch: the read that blocks at the
// shard's leader. The queue also leaves unsettled, the set that each sweep visits.
func (qs *queues) remove(q *queue) {
	if q.watch != nil {
		q.watch.stop()
		q.watch = nil
	}
	delete(qs.bySource, q.source)
	delete(qs.unsettled, q)
}

// wakeConsumers wakes all clients whose commands write.
func (qs *queues) wakeConsumers() {
	for _, q := range qs.bySource {
		if q.takes {
			q.rouse(q.clients.Len())
		}
	}
}
