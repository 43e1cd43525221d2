package node

import (
	"context"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// reclaimInterval is how often a node with a nearly full disk flushes what was deleted. longestReclaim is for how
// long it starts further compactions before it flushes again.
const reclaimInterval, longestReclaim = 500 * time.Millisecond, 2 * time.Second

// suspendedFlushInterval replaces reclaimInterval for flushes while compactions are suspended, so that level 0 grows
// slowly.
const suspendedFlushInterval = 5 * time.Second

// reclaimer returns the space of deleted data to a nearly full disk.
type reclaimer struct {
	disk      *diskWatch
	backend   *backend
	flushedAt time.Duration
}

func (r *reclaimer) run(ctx context.Context) error {
	for clock.SleepUnless(ctx.Done(), reclaimInterval) {
		if err := r.round(ctx); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// round flushes the engine, which lets the logs delete segments, and then compacts while that frees space.
func (r *reclaimer) round(ctx context.Context) error {
	d, e := r.disk, r.backend.engine
	d.dataBytes.Store(e.Metrics().DiskBytes)
	if err := e.LimitCompactions(d.spendable(), d.marks().Step()); err != nil {
		return err
	}
	full := d.status().NearlyFull
	for _, w := range r.backend.writers {
		w.conserve.Store(full)
	}
	if !full {
		e.ResumeCompactions()
		d.compacted.Store(false)
		return nil
	}
	if now := clock.Monotonic(); !e.CompactionsSuspended() || now-r.flushedAt >= suspendedFlushInterval {
		r.flushedAt = now
		if err := e.Flush(); err != nil {
			return err
		}
	}
	d.compacted.Store(false)
	for began, first := clock.Monotonic(), true; clock.Monotonic()-began < longestReclaim; first = false {
		if compacted, err := e.Reclaim(ctx, d.spendable()); !compacted || err != nil {
			d.compacted.Store(first) // else the files of the last compaction may not be removed yet
			return err
		}
	}
	return nil
}
