package blocking

import (
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// Clients of all nodes compete for the elements of a list or sorted set, so the key's leader decides whose turn it is.
// The watch of such a queue carries a ticket, which says since when the queue's oldest clients have waited. The leader
// answers with how many of them may pop. Once those have made their attempts, the next ticket lets others go on.
//
// A ticket is not renewed when clients come or go, so that idle ones cost nothing. If it lists only clients that have
// gone, the first element costs one more round trip.

const (
	// surplusElements is the length beyond which any client may pop without a turn. The blocked ones are being served
	// then, and a backlog is drained without tickets.
	surplusElements = internode.MaxTicketClients
	// turnSweeps is after how many sweeps a turn ends although a client is still in its attempt, which probably waits
	// for another shard.
	turnSweeps = 8
)

// takesTurns reports whether the clients of a source pop from a list or sorted set.
func (s *source) takesTurns() bool { return s.of != command.TypeStream }

// claim is the right of a client to pop from one of its keys.
type claim struct {
	key int // its position
	// serial is set if the key's leader serves clients one at a time. The elements of earlier keys are then for those
	// that have their turn there. Otherwise clients pop concurrently, and each takes the first element that it finds.
	serial bool
}

// noClaim is the claim of a client that must not pop.
var noClaim = claim{key: -1}

// claimFrom claims the client's first key, from a position on, on which it has its turn or that has a surplus.
func (c *client) claimFrom(first int) claim {
	for i := first; i < len(c.places); i++ {
		p := c.places[i]
		if c.arrival > p.turn && p.spare <= 0 {
			continue
		}
		serial := p.serial && p.spare <= 0
		p.spare--
		return claim{key: i, serial: serial}
	}
	return noClaim
}

// eachInTurn iterates over the clients whose turn it is.
func (q *queue) eachInTurn(yield func(*client) bool) {
	for c := range q.each {
		if c.arrival > q.turn || !yield(c) {
			return
		}
	}
}

// beginTurn wakes the first n clients that a watch has listed, as far as they are still there. If n is higher, the turn
// also covers clients that have come since, or are still to come.
func (qs *queues) beginTurn(w *watch, n int) {
	q := w.queue
	q.turn, q.turnEnds = w.listed[min(n, len(w.listed))-1], qs.sweeps+turnSweeps
	q.serial, q.spare = n == 1, max(q.spare, int64(n-len(w.listed)))
	unlisted := max(q.spare, 0)
	for c := range q.each {
		if c.arrival > q.turn {
			unlisted--
		}
		if unlisted < 0 {
			break
		}
		c.rouse()
	}
	qs.renewTicket(q)
}

// abandonTurn ends a turn that takes too long. Its clients have no place in a ticket until they sleep again.
func (qs *queues) abandonTurn(q *queue) {
	for c := range q.eachInTurn {
		c.stuck = !c.asleep
	}
	qs.renewTicket(q)
}

// renewTicket ends the turn of a queue once its clients have made their attempts, and starts a watch for those that
// remain. If none of them sleeps, it gives up the queue's places at the leader.
func (qs *queues) renewTicket(q *queue) {
	if q.watch != nil {
		return
	}
	for c := range q.eachInTurn {
		if !c.asleep && !c.stuck {
			return
		}
	}
	hadTurn := q.turn != 0
	q.turn = 0
	qs.tickets++
	w := &watch{queue: q, ticket: &command.Ticket{Number: qs.tickets}}
	if !q.hasSleeper() {
		if hadTurn {
			qs.startWatch(w) // it ends at once
		}
		return
	}
	for c := range q.each {
		if len(w.listed) == internode.MaxTicketClients {
			break
		}
		if !c.stuck {
			w.listed, w.ticket.Arrivals = append(w.listed, c.arrival), append(w.ticket.Arrivals, c.since)
		}
	}
	q.watch = w
	w.stop = qs.startWatch(w)
}

func (q *queue) hasSleeper() bool {
	for c := range q.each {
		if c.asleep {
			return true
		}
	}
	return false
}
