package check

import (
	"strconv"

	"github.com/katakv/katakv"
)

// Eventual checks a history for eventual consistency. First, every read in h must have seen a value that some write may
// have produced before the reply. Second, replicas must converge: each read in last must return its key's value in
// final. The reads in last are made at any level and from any replica, after all writes have ended.
func Eventual(h, last History, final map[string]string) error {
	var found Findings
	byKey := versionsOf(h)
	written := possibleWritesOf(h)
	for i := range h {
		op := &h[i]
		for _, l := range op.keyReads(byKey) {
			if l.present && !written[l.key].allows(l) {
				found.Add("key %q: nobody had written what was seen: %v", l.key, op)
			}
		}
	}
	for i := range last {
		op := &last[i]
		if want, present := final[op.Keys[0]]; op.Outcome != katakv.OutcomeApplied ||
			(op.Reply.Kind == Bulk) != present || op.Reply.Bulk != want {
			found.Add("key %q: holds %q in the end, but %v", op.Keys[0], Shorten(want), op)
		}
	}
	return found.Err()
}

// SameIndexes reports whether, for each shard, all operations of both histories were served at the same log index. The
// simulator uses it to confirm that no shard changed between its final reads.
func (h History) SameIndexes(other History) bool {
	at := map[katakv.ShardID]katakv.Index{}
	for _, ops := range []History{h, other} {
		for i := range ops {
			s := &ops[i].Served
			if index, seen := at[s.Shard]; seen && index != s.Index {
				return false
			}
			at[s.Shard] = s.Index
		}
	}
	return true
}

// possibleWrites are the writes of a key that may have taken effect.
type possibleWrites struct {
	ops    []*Operation
	values map[string]*Operation
}

// possibleWritesOf returns, for every key of a history, the writes that were acknowledged or have an unknown outcome.
// [Eventual] uses them to detect reads of values that were never written. A key that was only read gets an empty entry,
// so that lookups need no nil check.
func possibleWritesOf(h History) map[string]*possibleWrites {
	byKey := map[string]*possibleWrites{}
	for i := range h {
		op := &h[i]
		for at, key := range op.Keys {
			if byKey[key] == nil {
				byKey[key] = &possibleWrites{values: map[string]*Operation{}}
			}
			if !op.Kind.Writes() || op.Outcome == katakv.OutcomeNotApplied {
				continue
			}
			byKey[key].ops = append(byKey[key].ops, op)
			byKey[key].add(op, at)
		}
	}
	return byKey
}

// add records the value that op may write to its i-th key, so that a read of that value counts as legal. APPEND and
// INCRBY have no fixed value: [possibleWrites.allows] handles them.
func (w *possibleWrites) add(op *Operation, i int) {
	switch op.Kind {
	case Set, SetNX, MSet:
		w.values[op.Values[i]] = op
	case CompareAndSet:
		w.values[op.Values[1]] = op
	case Transaction:
		op.onKey(op.Keys[i], func(step *Operation, at int) {
			// A step has no times of its own, so it is recorded with those of its transaction.
			whole := *op
			whole.Kind, whole.Values = step.Kind, step.Values
			w.add(&whole, at)
		})
	}
}

// allows reports whether some write can explain the value that a read saw. A value that a write stored literally is
// legal if that write was sent before the read returned. Any other value must be a counter, or the length of an
// appended string. It may be at most the largest number that was stored literally, plus all increments or appends that
// were sent before the read returned.
func (w *possibleWrites) allows(l keyRead) bool {
	if op := w.values[l.value]; op != nil {
		return op.Call <= l.Return
	}
	measure, err := strconv.ParseInt(l.value, 10, 64)
	possible := int64(0)
	for text := range w.values { // the order does not matter
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			possible = max(possible, n)
		}
	}
	for _, op := range w.ops {
		if op.Call <= l.Return {
			possible += op.growth()
		}
	}
	return err == nil && measure <= possible
}
