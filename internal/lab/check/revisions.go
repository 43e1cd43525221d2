package check

import "github.com/katakv/katakv"

// Revisions checks the log index at which each read of a history claims to have been served: the read must have seen
// the result of the last write up to that index, and no later one. Session guarantees rely on these indexes, so they
// must be exact.
//
// A read at LevelStrong may have gone through the log, between writes with the same index, so it need not see those.
// Reads below that level have not.
func Revisions(h History) error {
	byKey := versionsOf(h)
	var found Findings
	for i := range h {
		op := &h[i]
		for _, l := range op.keyReads(byKey) {
			if at := op.Served.Index; at != 0 {
				checkRevision(&found, byKey[l.key], l, at)
			}
		}
	}
	return found.Err()
}

// checkRevision checks one key of a read that claims to show its shard at log index at. v are the key's acknowledged
// writes in log order. It adds a finding if the value was written after that index or already replaced by then, or if
// the key is missing although no delete explains that. A value that no acknowledged write produced is not checked.
func checkRevision(found *Findings, v *versions, l keyRead, at katakv.Index) {
	limit := at // the last index whose writes the read must have seen
	if l.Served.Level == katakv.LevelStrong {
		// A strong read may be part of the entry at that index, and precede the entry's writes.
		limit--
	}
	if !l.present {
		for i := len(v.all) - 1; i >= 0; i-- {
			if have := v.all[i]; have.index <= limit {
				if have.present && !v.mayBeAbsent(have.index, l) {
					found.Add("key %q: absent at index %d, though a write at %d left something: %v; the write: %v",
						l.key, at, have.index, l.Operation, have.Operation)
				}
				return
			}
		}
		return
	}
	seen, known := v.find(l)
	if !known {
		return
	}
	if seen.index > at {
		found.Add("key %q: seen at index %d, though it was written at %d: %v", l.key, at, seen.index, l.Operation)
	}
	if next, ok := v.after(seen.index); ok && next.index <= limit {
		found.Add("key %q: seen at index %d, though it was replaced at %d: %v; by %v",
			l.key, at, next.index, l.Operation, next.Operation)
	}
}
