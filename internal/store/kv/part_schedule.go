package kv

import (
	"math"

	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// A part is scheduled if [txn.Watched.From] of all its watched keys lies in the near future. An executor computes
// such a part for the time of its commit, because keys expire faster than it can validate them. The part waits without
// locks, and the leader then evaluates it in an entry with exactly that time.

// maxScheduleWait is how many milliseconds early a scheduled part may arrive. An earlier one fails validation: it would
// miss the deadline for proposing a write.
const maxScheduleWait = 1400

// awaitsSchedule reports whether a part has arrived before its time, and blocks it if so.
func (t *tx) awaitsSchedule(p *txn.Part) bool {
	at := int64(math.MaxInt64)
	for i := range p.Watched {
		at = min(at, p.Watched[i].From)
	}
	if at <= t.time() || at > t.time()+maxScheduleWait || t.writer.FeatureLevel < feature.Level12 {
		return false
	}
	t.refuseLocked(nil, nil)
	t.locks.scheduledAt = at
	return true
}

// BlockedUntil returns the shard time of the scheduled part that is the reason for [Evaluator.Blocked], or zero. The
// caller should execute the part again at exactly that time, before any entry gets a later one.
func (e *Evaluator) BlockedUntil() int64 {
	if !e.blocked || e.tx.locks.met != nil {
		return 0
	}
	return e.tx.locks.scheduledAt
}
