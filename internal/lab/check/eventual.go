package check

import (
	"strconv"

	"github.com/katakv/katakv"
)

// Eventual checks what every read guarantees, even the weakest: it saw a value that had been written before. Then it
// checks that replicas converge: last are reads at any level from any replica, made after all writes had ended, and
// final are the final values of the keys; they must agree.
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

// SameIndexes reports whether all replies in both histories reflect each shard at one index.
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

// possibleWritesOf returns the writes of every key that may have taken effect.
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

// add adds the value that op may write to its i-th key.
func (w *possibleWrites) add(op *Operation, i int) {
	switch op.Kind {
	case Set, SetNX, MSet:
		w.values[op.Values[i]] = op
	case CompareAndSet:
		w.values[op.Values[1]] = op
	case Transaction:
		op.onKey(op.Keys[i], func(step *Operation, at int) {
			whole := *op
			whole.Kind, whole.Values = step.Kind, step.Values
			w.add(&whole, at)
		})
	}
}

// allows reports whether the value that a read saw can have been written before its reply. For a key that only grows,
// any length or number is possible up to the sum of all writes, added to the largest number that was written as a
// whole.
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
