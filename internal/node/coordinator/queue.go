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
	// advanced is when a transaction of the same line last made progress. All that wait for each other share it.
	advanced *time.Duration
	// waits is set until the first attempt. ahead counts the transactions for which it waits, and behind are those that
	// wait for this one.
	waits  bool
	ahead  int
	behind []*Transaction
	// locking counts the attempts that may have locked keys.
	locking int
}

// keys yields the first keys of a transaction with their databases.
func (t *Transaction) keys(yield func(database uint8, key []byte) bool) {
	left := maxQueuedKeys
	for i := range t.Commands {
		op := &t.Commands[i]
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

// enqueue puts a transaction behind the others that use its keys, and reports whether there are any.
func (c *Coordinator) enqueue(t *Transaction) (waits bool) {
	c.enqueued++
	t.place.number = c.enqueued
	c.use(t, t)
	if t.place.waits = t.place.ahead > 0; t.place.waits {
		t.repeatAt, t.contended = c.now+(t.RepeatUntil-c.now)/2, true
		c.stats.Waited++
	}
	return t.place.waits
}

// keepsWaiting reports whether a transaction stays in the queue after half of its time. It does while its line
// advances. Otherwise one that is ahead may be stuck at a shard which this one does not need.
func (c *Coordinator) keepsWaiting(t *Transaction) bool {
	if !t.place.waits || *t.place.advanced <= t.since || !c.renew(t) {
		return false
	}
	t.repeatAt = c.now + t.patience()/2
	return true
}

// advanced records that the line of a transaction is not stuck: it was executed, or it competes with a live one.
func (c *Coordinator) advanced(t *Transaction) {
	if t.place.advanced != nil {
		*t.place.advanced = c.now
	}
}

// use makes user the last user of the keys of t, which is user itself or was merged into it.
func (c *Coordinator) use(user, t *Transaction) {
	counted := false
	for database, key := range t.keys {
		hash := hashOf(database, key)
		last := c.lastUsers[hash]
		if last != user {
			c.lastUsers[hash], user.place.keys = user, append(user.place.keys, hash)
		}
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

// waitFor puts t behind an older transaction, unless it is there already.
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

// dequeue removes a transaction once it is answered and has released its keys, and begins those that only waited for
// it.
func (c *Coordinator) dequeue(t *Transaction) {
	if !t.answered || t.place.locking > 0 {
		return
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
