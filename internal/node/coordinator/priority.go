package coordinator

import (
	"slices"
	"time"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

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
//
// A flush conflicts with every transaction, and would lose on one shard or another. So it stands above the rotation.
// A transaction that keeps losing to flushes joins them there, so that a series of flushes cannot starve it.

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

// priority returns the lock priority of a transaction's next attempt. A prepare waits for a lock only if it outranks
// the holder, by priority and then by id, and is aborted otherwise. So a transaction that has met contention takes the
// coordinator's next turn, a rising number. The retry count in the low bits orders equal turns.
func (c *Coordinator) priority(t *Transaction) uint64 {
	turn := uint64(0)
	if c.nextTurn > 0 && (t.contended || t.repeats > 0) {
		turn = c.nextTurn
		c.nextTurn += turnStride
	}
	priority := turn<<attemptBits | min(t.repeats, 1<<attemptBits-1)
	if t.rivalsFlushes || t.flushes() {
		priority |= txn.FlushRank
	}
	return priority
}

// flushes reports whether the transaction has FLUSHDB or FLUSHALL, the only commands without keys.
func (t *Transaction) flushes() bool {
	return slices.ContainsFunc(t.Commands, func(op command.Operation) bool { return op.NumKeys() == 0 })
}

// lostTo retries a transaction that was aborted by a lock of the given priority. It raises the coordinator's turn above
// that priority, so that the next attempt waits for the lock at the shard. No backoff is needed unless there are so
// many competitors that the transaction keeps losing.
func (c *Coordinator) lostTo(t *Transaction, priority uint64) {
	// The lead doubles with each loss, so that a transaction does not starve. One less than a whole stride avoids a tie
	// with the holder's next turn.
	lead := uint64(turnStride)<<min(t.repeats, maxBoost) - 1
	c.nextTurn = max(c.nextTurn, (priority&^txn.FlushRank)>>attemptBits+lead)
	t.rivalsFlushes = t.rivalsFlushes || priority&txn.FlushRank != 0 && t.repeats >= immediateRepeats-1
	// Losing to a live transaction counts as progress: those queued after t keep waiting, and t's deadlines restart
	// once half of its time is used.
	c.recordProgress(t)
	pause := min(time.Duration(max(t.repeats, immediateRepeats)-immediateRepeats)*pauseStep, maxPause)
	if c.now+pause-t.since > t.patience()/2 {
		c.renew(t)
	}
	c.repeatAfter(t, pause)
}

// patience returns how long a transaction may wait without progress before its last attempt.
func (t *Transaction) patience() time.Duration { return t.RepeatUntil - t.since }

// renew restarts the deadlines of a transaction that has only waited for others to commit, because contention is no
// reason to fail. It returns false for a transaction with a request id, which keeps its deadlines: shards remember the
// id only for a limited time.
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
