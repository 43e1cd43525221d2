package check

import "github.com/katakv/katakv"

// Revisions checks the indexes that replies claim to reflect: a read that reflects a shard at an index must have seen
// the result of the last write up to that index. Sessions rely on these indexes, so they must be exact.
//
// Reads at LevelStrong may have gone through the log, between writes with the same index. Reads below that level have
// not.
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

// checkRevision checks one key of a read that claims to reflect an index.
func checkRevision(found *Findings, v *versions, l keyRead, at katakv.Index) {
	limit := at // the last index whose writes the read must have seen
	if l.Served.Level == katakv.LevelStrong {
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
