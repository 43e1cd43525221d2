package coordinator

import "time"

// A prepare waits for a lock only if its priority is higher than the holder's. Otherwise its attempt is aborted. So
// contended transactions are cheapest if each has a higher priority than those that reached the shard before it: then
// they queue there, and none is aborted.
//
// Coordinators therefore take turns. The priority of an attempt is
//
//	turn << 8 | number of earlier attempts
//
// A transaction that has not waited or lost has turn zero. Others take the coordinator's next turn, one stride after
// the previous one. A coordinator that loses learns the turn of the holder, and moves just ahead of the holder's next
// turn, so all contending coordinators keep their places in one rotation. Safety does not depend on any of this.

const (
	// turnStride is how many coordinators fit into one rotation.
	turnStride = 16
	// attemptBits is the size of the lower part of a priority.
	attemptBits = 8
	// maxBoost limits how often the lead of a transaction doubles that loses again and again.
	maxBoost = 8
	// immediateRepeats is how often a transaction loses before it pauses between attempts.
	immediateRepeats = 3
)

// priority returns the priority of the next attempt of a transaction.
func (c *Coordinator) priority(t *Transaction) uint64 {
	turn := uint64(0)
	if c.nextTurn > 0 && (t.contended || t.repeats > 0) {
		turn = c.nextTurn
		c.nextTurn += turnStride
	}
	return turn<<attemptBits | min(t.repeats, 1<<attemptBits-1)
}

// lostTo repeats a transaction that has lost against a lock with a priority. The next attempt can wait for that lock at
// the shard, so it needs no pause unless there are so many competitors that it keeps losing.
func (c *Coordinator) lostTo(t *Transaction, priority uint64) {
	lead := uint64(turnStride)<<min(t.repeats, maxBoost) - 1
	c.nextTurn = max(c.nextTurn, priority>>attemptBits+lead)
	c.advanced(t)
	pause := min(time.Duration(max(t.repeats, immediateRepeats)-immediateRepeats)*pauseStep, maxPause)
	if c.now+pause-t.since > t.patience()/2 {
		c.renew(t)
	}
	c.repeatAfter(t, pause)
}

// patience returns how long a transaction may wait without progress before its last attempt.
func (t *Transaction) patience() time.Duration { return t.RepeatUntil - t.since }

// renew restarts the deadlines of a transaction that has only waited for others to commit. Contention is no reason to
// fail. A transaction with a request id keeps its deadlines, since shards remember the id for a limited time.
func (c *Coordinator) renew(t *Transaction) (renewed bool) {
	if t.Idempotent != nil {
		return false
	}
	waited := c.now - t.since
	t.since, t.Delay = c.now, t.Delay+waited
	t.RepeatUntil, t.Deadline = t.RepeatUntil+waited, t.Deadline+waited
	for _, m := range t.Merged {
		c.renew(m)
	}
	return true
}
