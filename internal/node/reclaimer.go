package node

import (
	"context"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/store/engine/pebble"
)

// reclaimInterval is how often a node with a nearly full disk flushes the engine, so that compactions see recent
// deletions. longestReclaim is for how long it starts further compactions before it flushes again.
const reclaimInterval, longestReclaim = 500 * time.Millisecond, 2 * time.Second

// suspendedFlushInterval replaces reclaimInterval for flushes while compactions are suspended, so that level 0 grows
// slowly.
const suspendedFlushInterval = 5 * time.Second

// Compactions are planned whenever an engine that grows by planBytesPerSecond could have grown by one step, or by a
// planShare of the spendable space if that is more.
const planBytesPerSecond, planShare = 512 << 20, 16

// minGarbageBytes is the least garbage that is worth compactions on a large disk.
const minGarbageBytes = 8 << 20

// reclaimer returns the space of deleted data to the file system.
type reclaimer struct {
	disk       *diskWatch
	backend    *backend
	gate       *doze.Gate
	spareBytes func() int64
	flushedAt  time.Duration
}

// run makes a round each reclaimInterval, which frees the space of deleted data by flushes and compactions if the disk
// is nearly full. It returns nil when ctx ends, or earlier the error of a round.
func (r *reclaimer) run(ctx context.Context) error {
	for r.gate.Sleep(ctx.Done(), reclaimInterval) {
		if err := r.round(ctx); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// plan runs until ctx ends, and regularly has the engine size its compactions for the remaining disk space. It
// publishes the engine's size and the extra space that pending compactions need, which both determine the disk's
// low-water mark. It has its own goroutine, because [reclaimer.round] waits for compactions, and watchDisk must not
// wait for the engine.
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
		// The less space is left, the sooner a growing engine makes the plan obsolete.
		untilGrown := time.Duration(max(step, spendable/planShare)/(planBytesPerSecond/1000)) * time.Millisecond
		interval = min(max(untilGrown, minDiskInterval), reclaimInterval)
	}
	return nil
}

// collect compacts deleted and overwritten data while the disk is not nearly full, until ctx ends. It has its own
// goroutine, because these compactions are throttled, and [reclaimer.round] must not wait for them.
func (r *reclaimer) collect(ctx context.Context) error {
	d, collector := r.disk, r.backend.engine.NewCollector()
	for r.gate.Sleep(ctx.Done(), reclaimInterval) {
		if d.status().NearlyFull {
			continue
		}
		err := collector.Collect(ctx, pebble.CollectOptions{
			MinBytes: d.minGarbage(), SpareBytes: r.spareBytes, UnderLoad: d.tight(),
		})
		if err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// round makes one attempt to free space on a nearly full disk. It flushes the engine, which lets the logs delete
// segments, and then runs compactions while they free space, for up to longestReclaim. It sets d.compacted if no space
// is left to reclaim. If the disk has enough space, it only returns the logs and the engine to normal operation.
func (r *reclaimer) round(ctx context.Context) error {
	d, e := r.disk, r.backend.engine
	full := d.status().NearlyFull
	for _, w := range r.backend.writers {
		w.conserve.Store(full || d.tight())
	}
	if !full {
		e.ResumeCompactions()
		d.compacted.Store(false)
		return nil
	}
	// Each flush adds to level 0, which nothing shrinks while compactions are suspended.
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
