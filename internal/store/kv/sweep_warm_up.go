package kv

import (
	"errors"
	"math"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// The sweeps for eviction and remembered requests each follow a cursor, so what they will read is known. Their warm-ups
// run ahead of the cursors. A sweep that has caught up with its warm-up reads the disk itself.

// warmedSteps is how far a warm-up runs ahead of its sweep. The next one starts when half of that is used.
const warmedSteps = 2048

// sweepLead counts the steps that a sweep has taken since its last warm-up.
type sweepLead struct {
	steps int
	begun bool // there was a warm-up
}

// takeDue reports whether another warm-up should start.
func (l *sweepLead) takeDue() bool {
	due := l.steps >= warmedSteps/2 || l.steps > 0 && !l.begun
	if due {
		*l = sweepLead{begun: true}
	}
	return due
}

// misses reports whether a sweep's read would wait for the disk. It asks each time, because the first wait may be that
// of the same batch.
func (e *Evaluator) misses(read func(engine.Reader) error) bool {
	if e.host.CachedForSweeps == nil {
		return false
	}
	cached := e.host.CachedForSweeps()
	return cached != nil && errors.Is(read(cached), engine.ErrNotCached)
}

// WarmUpSweeps returns the warm-up for the next batches of the sweeps, or nil if none is due. now is the shard's time.
// Call it between entries, while reads wait for the disk.
func (e *Evaluator) WarmUpSweeps(now int64) *WarmUp {
	if e.shard.meta.Slots == nil {
		return nil
	}
	sweeps := e.evictionWarmUps()
	if e.requests.lead.takeDue() {
		sweeps = append(sweeps, sweepRequestsAhead)
	}
	if len(sweeps) == 0 {
		return nil
	}
	w := e.WarmUp(nil)
	w.sweeps, w.stamp.Time = sweeps, max(w.stamp.Time, now)
	return w
}

// WarmUpTransactions returns the warm-up for a call of [ShardState.Transactions].
func (m *ShardState) WarmUpTransactions() *WarmUp {
	w := m.newWarmUp(nil, layout.Stamp{}, nil)
	w.evaluation = &evaluation{}
	w.sweeps = append(w.sweeps, func(scratch *Evaluator) {
		_, _ = scratch.shard.Transactions(scratch.tx.view.reader) // the real scan will meet any error too
	})
	return w
}

func (e *Evaluator) evictionWarmUps() (sweeps []func(*Evaluator)) {
	if e.limited == nil {
		return nil
	}
	for database := range layout.Databases {
		if e.limited.cursors[database].lead.takeDue() {
			left, all := e.evictionSpans(uint8(database))
			sweeps = append(sweeps, func(scratch *Evaluator) { scanSteps(scratch.tx.view.reader, left, all) })
		}
	}
	return e.limited.victims.appendWarmUps(sweeps)
}

func sweepRequestsAhead(scratch *Evaluator) {
	scratch.pending.state.Remembered = math.MaxInt64 // the engine may already have more than the copied state counts
	scratch.requests.sweep(warmedSteps)
}

// scanSteps reads spans, one after the other, for warmedSteps. The real sweep will meet any error too.
func scanSteps(r engine.Reader, spans ...engine.Span) {
	steps := warmedSteps
	for i := 0; i < len(spans) && steps > 0; i++ {
		_ = r.Scan(spans[i], func(_, value []byte) bool {
			steps -= 1 + len(value)/readBytesPerStep
			return steps > 0
		})
	}
}
