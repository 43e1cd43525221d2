package simcheck

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// Succession checks splits of shards: once the new shard has answered for a key, the old one must not. That holds for
// all later writes and strong reads, and for reads at LevelSession in sessions that have seen the new shard. It finds
// such errors even if no write makes them visible. A shard that was split off has a higher id than the old one.
func Succession(h check.History) error {
	var calls []*check.Operation
	for i := range h {
		if h[i].Outcome == katakv.OutcomeApplied && h[i].Served.Index != 0 {
			calls = append(calls, &h[i])
		}
	}
	returns := slices.Clone(calls)
	slices.SortStableFunc(calls, func(a, b *check.Operation) int { return cmp.Compare(a.Call, b.Call) })
	slices.SortStableFunc(returns, func(a, b *check.Operation) int { return cmp.Compare(a.Return, b.Return) })
	newest := map[seenBy]*check.Operation{}
	raise := func(reader seenBy, op *check.Operation) {
		if before := newest[reader]; before == nil || before.Served.Shard < op.Served.Shard {
			newest[reader] = op
		}
	}
	var found check.Findings
	for _, op := range calls {
		for ; returns[0].Return < op.Call; returns = returns[1:] {
			for _, key := range returns[0].Keys {
				raise(seenBy{key: key}, returns[0])
				raise(seenBy{key, returns[0].Session}, returns[0])
			}
		}
		if op.Served.Level > katakv.LevelSession {
			continue
		}
		for _, key := range op.Keys {
			reader := seenBy{key: key}
			if op.Served.Level == katakv.LevelSession {
				reader.session = op.Session
			}
			if before := newest[reader]; before != nil && before.Served.Shard > op.Served.Shard {
				found.Add("%v answers for key %q, which %v has by then: %v; before: %v",
					op.Served.Shard, key, before.Served.Shard, op, before)
			}
		}
	}
	return found.Err()
}

// seenBy is a key and a session that has used it; session zero stands for all clients.
type seenBy struct {
	key     string
	session int
}
