package node

import (
	"context"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
)

// reclaimInterval is how often a node with a nearly full disk flushes what was deleted. longestReclaim is for how
// long it starts further compactions before it flushes again.
const reclaimInterval, longestReclaim = 500 * time.Millisecond, 2 * time.Second

// suspendedFlushInterval replaces reclaimInterval for flushes while compactions are suspended, so that level 0 grows
// slowly.
const suspendedFlushInterval = 5 * time.Second

// Compactions are planned whenever an engine that grows by planBytesPerSecond could have grown by one step, or by a
// planShare of the spendable space if that is more.
const planBytesPerSecond, planShare = 512 << 20, 16

// reclaimer returns the space of deleted data to a nearly full disk.
type reclaimer struct {
	disk      *diskWatch
	backend   *backend
	gate      *doze.Gate
	flushedAt time.Duration
}

func (r *reclaimer) run(ctx context.Context) error {
	for r.gate.Sleep(ctx.Done(), reclaimInterval) {
		if err := r.round(ctx); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// plan keeps the engine's fences and the low-water mark up to date. It runs apart from the rounds, which wait for
// compactions, and from watchDisk, which must not wait for the engine.
func (r *reclaimer) plan(ctx context.Context) error {
	d, e := r.disk, r.backend.engine
	for interval := time.Duration(0); r.gate.Sleep(ctx.Done(), interval); {
		d.dataBytes.Store(e.Metrics().DiskBytes)
		spendable, step := d.spendable(), d.marks().Step()
		excess, err := e.PlanCompactions(spendable, step)
		if err != nil {
			return err
		}
		d.excessBytes.Store(excess)
		untilGrown := time.Duration(max(step, spendable/planShare)/(planBytesPerSecond/1000)) * time.Millisecond
		interval = min(max(untilGrown, minDiskInterval), reclaimInterval)
	}
	return nil
}

// round flushes the engine, which lets the logs delete segments, and then compacts while that frees space.
func (r *reclaimer) round(ctx context.Context) error {
	d, e := r.disk, r.backend.engine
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
	step := d.marks().Step()
	for began, first := clock.Monotonic(), true; clock.Monotonic()-began < longestReclaim; first = false {
		if compacted, err := e.Reclaim(ctx, d.marks().Compactable(d.freeBytes.Load()), step); !compacted || err != nil {
			// Unless this is the first attempt, the files of the last compaction may not be removed yet.
			d.compacted.Store(first && !e.HoldsTemporarySpace(step))
			return err
		}
	}
	return nil
}
