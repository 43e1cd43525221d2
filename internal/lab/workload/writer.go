package workload

import (
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// Writer is the only client that writes its key, one attempt at a time. The final value shows which attempt came last
// (Set), how many took effect (IncrBy), or which did and in what order (Append).
type Writer struct {
	Key  string
	Kind check.Kind
	// History has the completed attempts. The caller appends to it.
	History check.History
}

// Next returns the next write of a test client that is its key's only writer: an increment by one, or a value with the
// attempt's number. The key's final value then shows which writes took effect.
func (w *Writer) Next() check.Operation {
	op := check.Operation{Kind: w.Kind, Keys: []string{w.Key}}
	if w.Kind == check.IncrBy {
		op.Delta = 1
	} else {
		op.Values = []string{fmt.Sprintf("%08d;", len(w.History)+1)}
	}
	return op
}

// Check compares the history with the value that was read after the last attempt.
func (w *Writer) Check(final check.Reply) error {
	if w.Kind != check.Set {
		return check.ExactlyOnce(w.History, map[string]string{w.Key: final.Bulk})
	}
	// The value must come from the last acknowledged write, or from one of unknown outcome, which may arrive late.
	acknowledged := false
	for _, op := range slices.Backward(w.History) {
		applied := op.Outcome == katakv.OutcomeApplied
		if op.Values[0] == final.Bulk && (op.Outcome == katakv.OutcomeUnknown || applied && !acknowledged) {
			return nil
		}
		acknowledged = acknowledged || applied
	}
	if final.Kind == check.Nil && !acknowledged {
		return nil
	}
	return fmt.Errorf("key %q is not linearizable: its value is %v after %d writes", w.Key, final, len(w.History))
}
