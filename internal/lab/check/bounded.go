package check

import (
	"time"

	"github.com/katakv/katakv"
)

// Bounded checks the ages that replies claim. A read of age A must have seen a state that was current at most A before
// its call: if its value had been replaced by a write that returned before that, the age is wrong. Reads at
// LevelBounded must have an age, within the bound that they asked for.
//
// Times are those of the history's clock, not of clocks in the cluster.
func Bounded(h History) error {
	byKey := versionsOf(h)
	var found Findings
	for i := range h {
		op := &h[i]
		if op.Kind.Writes() || op.Outcome != katakv.OutcomeApplied || op.Served.Index == 0 {
			continue
		}
		age := op.Served.Age
		if op.Served.Level == katakv.LevelBounded &&
			(age == katakv.UnknownAge || op.Asked.Bound > 0 && age > op.Asked.Bound) {
			found.Add("an answer within %v is said to be %v old: %v", op.Asked.Bound, age, op)
		}
		if age == katakv.UnknownAge {
			continue
		}
		for _, l := range op.keyReads(byKey) {
			checkAge(&found, byKey[l.key], l, op.Call-age)
		}
	}
	return found.Err()
}

// checkAge checks that a value was still current at a moment.
func checkAge(found *Findings, v *versions, l keyRead, moment time.Duration) {
	if l.present {
		seen, known := v.find(l)
		if !known {
			return
		}
		if next, ok := v.after(seen.index); ok && next.Return < moment {
			found.Add("key %q: seen by an answer of age %v, though it had been replaced by %v: %v; by %v",
				l.key, l.Served.Age, moment, l.Operation, next.Operation)
		}
		return
	}
	for i := len(v.all) - 1; i >= 0; i-- {
		have := v.all[i]
		if !have.present || have.Return >= moment {
			continue
		}
		if !v.mayBeAbsent(have.index, l) {
			found.Add("key %q: absent in an answer of age %v, though it had been written by %v: %v; by %v",
				l.key, l.Served.Age, moment, l.Operation, have.Operation)
		}
		return
	}
}
