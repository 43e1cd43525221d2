package coordinator

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// A key stays locked for two rounds of consensus, so only some hundred transactions a second can use it. Applications
// send MSET, DEL or MULTI with one common key far more often. So a transaction that has to wait is merged into one that
// is already waiting: they take effect at the same moment, one after the other.

// maxMergedBytes is the size up to which commands are merged into a transaction.
const maxMergedBytes = 1 << 20

// sharedBytes returns the size of a transaction's commands if it may be merged or grouped with other transactions, and
// zero if it must commit alone. To share an attempt it must use only the keys that it names, which excludes scripts,
// and it must have no request id or reservations.
func (t *Transaction) sharedBytes() (n int) {
	if t.Alone || t.Provisional || t.Reserved || t.Idempotent != nil ||
		slices.ContainsFunc(t.Watched, func(w txn.WatchedIn) bool { return w.AllKeys }) {
		return 0
	}
	for i := range t.Commands {
		op := &t.Commands[i]
		if op.NumKeys() == 0 || op.MayHaveScripts() {
			return 0
		}
		n += op.Bytes()
	}
	return n
}

// mayMerge reports whether a transaction, whose bytes are set, may be merged. It must watch no keys, because a changed
// key would fail the others too.
func (t *Transaction) mayMerge() bool {
	return t.bytes > 0 && t.bytes <= maxMergedBytes && len(t.Watched) == 0
}

// merge appends the commands of t to a transaction that is already queued for one of t's keys, so that both commit in
// one attempt. That raises the throughput on a hot key. It returns false if there is no suitable transaction.
func (c *Coordinator) merge(t *Transaction) bool {
	t.bytes = t.sharedBytes()
	if !t.mayMerge() {
		return false
	}
	into := c.youngestRival(t)
	if into == nil || !into.place.waits || !into.mayMerge() || into.bytes+t.bytes > maxMergedBytes {
		return false
	}
	if len(into.Merged) == 0 {
		into.Commands = slices.Clone(into.Commands) // they belong to the caller
	}
	into.Commands, into.Merged = append(into.Commands, t.Commands...), append(into.Merged, t)
	into.bytes += t.bytes
	c.registerKeys(into, t)
	c.stats.Waited++
	return true
}

// youngestRival returns the transaction into which t could be merged: the youngest that uses a key of t, or is queued
// after one that does. It returns nil if there is none. If t joins the youngest, that transaction still waits only for
// older ones, so it cannot deadlock or starve.
func (c *Coordinator) youngestRival(t *Transaction) (youngest *Transaction) {
	if c.joinsConvoy(t) {
		youngest = c.convoy
	}
	for database, key := range t.keys {
		rival := c.lastUsers[hashOf(database, key)]
		if rival == nil {
			continue
		}
		if behind := rival.place.behind; len(behind) > 0 && behind[len(behind)-1].place.waits {
			rival = behind[len(behind)-1]
		}
		if youngest == nil || rival.place.number > youngest.place.number {
			youngest = rival
		}
	}
	return youngest
}

// separate undoes the merging of other transactions into t, by which they shared its commit: it removes their commands
// from the end of t's, and returns those transactions.
func (t *Transaction) separate() []*Transaction {
	merged, own := t.Merged, len(t.Commands)
	for _, m := range merged {
		own -= len(m.Commands)
	}
	t.Commands, t.Merged = t.Commands[:own], nil
	return merged
}

// retrySingly undoes a merge after a refusal: each transaction that was merged into t gets an attempt of its own. Those
// that are blamed for the refusal queue last, because they may wait for an election while they lock the common keys.
func (c *Coordinator) retrySingly(t *Transaction) {
	merged := t.separate()
	for _, blamed := range [...]bool{false, true} {
		for _, m := range merged {
			if m.ungrouped == blamed {
				m.Alone = true
				c.admit(m)
			}
		}
	}
}

// answerMerged splits the result of t among t and the transactions whose commands were appended to it. If t has failed
// without effect, those are retried separately instead: they may need other shards, and have more time left.
func (c *Coordinator) answerMerged(t *Transaction) {
	if t.Err != nil && t.Err.Code.Outcome() == katakv.OutcomeNotApplied {
		c.retrySingly(t)
		return
	}
	merged := t.separate()
	var rest []command.Reply
	if t.Err == nil {
		t.Replies, rest = t.Replies[:len(t.Commands)], t.Replies[len(t.Commands):]
	}
	for _, m := range merged {
		if m.Err = t.Err; t.Err == nil {
			m.Replies, rest = rest[:len(m.Commands)], rest[len(m.Commands):]
		}
		c.answer(m)
	}
}
