package check

import (
	"time"

	"github.com/katakv/katakv"
)

// Bounded checks a history for bounded staleness. Each reply claims an age A: the state that it shows was current at
// most A before the read was sent. The claim is wrong if a write that returned before then had already replaced the
// value. Reads at LevelBounded must also claim an age, within the bound that they requested.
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

// checkAge checks the staleness that one read claims for one key: what it saw must still have been current at moment,
// the time of its call minus its age. It adds a finding if a write that returned before moment had already replaced
// that state. v are the key's acknowledged writes in log order. A value that none of them wrote is not checked.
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
	// The read found no key. After the last write that set the key before moment, a delete must explain that.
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
