package kv

import (
	"math"

	"github.com/katakv/katakv/internal/store/kv/lookahead"
)

// WarmUpSweeps returns the warm-up for the next batches of the sweeps, or nil if none is due. now is the shard's time.
// Call it between entries, while reads wait for the disk.
func (e *Evaluator) WarmUpSweeps(now int64) *WarmUp {
	if e.shard.meta.Slots == nil {
		return nil
	}
	var sweeps []func(*Evaluator)
	for _, load := range e.limits.evictor.WarmUps() {
		sweeps = append(sweeps, func(scratch *Evaluator) { load(scratch.tx.read.view.reader) })
	}
	if e.requests.lead.Due() {
		e.requests.lead.Renew()
		sweeps = append(sweeps, sweepRequestsAhead)
	}
	if len(sweeps) == 0 {
		return nil
	}
	w := e.WarmUp(nil)
	w.sweeps, w.stamp.Time = sweeps, max(w.stamp.Time, now)
	return w
}

func sweepRequestsAhead(scratch *Evaluator) {
	scratch.pending.state.Remembered = math.MaxInt64 // the engine may already have more than the copied state counts
	scratch.requests.sweep(lookahead.Steps)
}
