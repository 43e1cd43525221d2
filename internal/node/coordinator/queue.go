package coordinator

import (
	"hash/crc32"
	"slices"
	"time"
)

// Transactions of one node that use the same key begin one after the other, each when the one before has released its
// keys. Otherwise most of them would prepare some participants, lose a conflict, and abort. The queue only saves work:
// the locks in the shards make transactions safe.

// maxQueuedKeys is how many keys of a transaction are compared with those of others. The node routes nothing meanwhile.
const maxQueuedKeys = 4096

// place is the place of a transaction in the queue.
type place struct {
	number uint64   // in the order of arrival
	keys   []uint32 // hashes
	// advanced is when this transaction, or one of its wait chain, last made progress. The chain shares the value.
	advanced *time.Duration
	// waits is set until the first attempt. ahead counts the transactions for which it waits, and behind are those that
	// wait for this one.
	waits  bool
	ahead  int
	behind []*Transaction
	// locking counts the attempts that may have locked keys.
	locking int
}

// flushKey stands for the keys of a flush, so that the flushes of one node queue instead of aborting each other.
var flushKey = []byte("*")

// keys iterates over the keys of a transaction with their databases: first those of its commands, then the watched
// ones. It stops after maxQueuedKeys, since the router is blocked meanwhile. That is safe, because the coordinator uses
// these keys only to avoid conflicts: the shards' locks ensure isolation.
func (t *Transaction) keys(yield func(database uint8, key []byte) bool) {
	left := maxQueuedKeys
	for i := range t.Commands {
		op := &t.Commands[i]
		if op.NumKeys() == 0 && !yield(0, flushKey) {
			return
		}
		for k := range op.NumKeys() {
			if left--; left < 0 || !yield(op.DB, op.Key(k)) {
				return
			}
		}
	}
	for _, w := range t.Watched[:min(len(t.Watched), left)] {
		if !yield(w.DB, w.Key) {
			return
		}
	}
}

func hashOf(database uint8, key []byte) uint32 {
	return crc32.Update(uint32(database), crc32.IEEETable, key)
}

// enqueue queues a transaction after this node's earlier transactions on the same keys, and reports whether it must
// wait for any. That avoids attempts that would only lose a lock conflict.
func (c *Coordinator) enqueue(t *Transaction) (waits bool) {
	c.enqueued++
	t.place.number = c.enqueued
	c.registerKeys(t, t)
	if c.joinsConvoy(t) {
		c.extendConvoy(t)
	}
	if t.place.waits = t.place.ahead > 0; t.place.waits {
		// After half of its time, the transaction begins anyway if the queue is stuck: see keepsWaiting.
		t.repeatAt, t.contended = c.now+(t.RepeatUntil-c.now)/2, true
		c.stats.Waited++
	}
	return t.place.waits
}

// keepsWaiting reports whether a queued transaction continues to wait after half of its time, and if so restarts its
// deadlines. It waits as long as the transactions before it make progress. Otherwise one of those may be stuck at a
// shard that this transaction does not need.
func (c *Coordinator) keepsWaiting(t *Transaction) bool {
	if !t.place.waits || *t.place.advanced <= t.since || !c.renew(t) {
		return false
	}
	t.repeatAt = c.now + t.patience()/2
	return true
}

// recordProgress records progress for the wait chain of a transaction: the transaction was executed, or competes with a
// live one. The transactions queued after it then keep waiting.
func (c *Coordinator) recordProgress(t *Transaction) {
	if t.place.advanced != nil {
		*t.place.advanced = c.now
	}
}

// registerKeys registers user as the newest transaction on each key of t, and queues user after the previous
// transaction on each of those keys. t is user itself, or a transaction that was merged into user.
func (c *Coordinator) registerKeys(user, t *Transaction) {
	counted := false
	for database, key := range t.keys {
		hash := hashOf(database, key)
		last := c.lastUsers[hash]
		if last != user {
			c.lastUsers[hash], user.place.keys = user, append(user.place.keys, hash)
		}
		// last is t if t names the key twice, which is no conflict.
		if last == nil || last == t {
			continue
		}
		if !counted {
			c.conflicts.add(database, key)
			counted = true
		}
		if last != user {
			user.waitFor(last)
		}
	}
}

// waitFor queues t after an older transaction with a common key, unless it is queued there already. Both then share one
// progress timestamp, by which t can tell a long queue from a stuck one.
func (t *Transaction) waitFor(older *Transaction) {
	if slices.Contains(older.place.behind, t) {
		return
	}
	if older.place.advanced == nil {
		older.place.advanced = new(time.Duration)
	}
	older.place.behind, t.place.advanced = append(older.place.behind, t), older.place.advanced
	t.place.ahead++
}

// unlocked records that the steps which release the keys of an attempt were sent, or that others have to release them.
// The prepares of the next transaction follow those steps to the leaders, and need not wait for their answers.
func (c *Coordinator) unlocked(a *attempt) {
	locking := a.locking
	a.locking = nil
	for _, t := range locking {
		t.place.locking--
		c.dequeue(t)
	}
}

// dequeue removes a transaction from the per-key queue, and begins the transactions that waited only for it. It does
// nothing until the transaction is answered and the steps that release its locks are sent or left to a takeover, in
// either order.
func (c *Coordinator) dequeue(t *Transaction) {
	if !t.answered || t.place.locking > 0 {
		return
	}
	if c.convoy == t {
		c.convoy = nil
	}
	left := t.place
	t.place = place{}
	for _, hash := range left.keys {
		if c.lastUsers[hash] == t {
			delete(c.lastUsers, hash)
		}
	}
	for _, next := range left.behind {
		if next.place.ahead--; next.place.ahead == 0 && next.place.waits {
			c.begin(next)
		}
	}
}
