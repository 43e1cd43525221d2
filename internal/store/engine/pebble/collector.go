package pebble

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// A collection starts when startShare of the tables is garbage, which is more than levels of the usual proportions
	// hold, and ends below endShare. So it rewrites only a few bytes for each one that it frees.
	startShare, endShare = 0.2, 0.05

	// After a measurement that finds nothing to do, the collector rests restFactor times as long, up to longestRest.
	restFactor, longestRest = 20, 15 * time.Second
)

// Collector returns the disk space of garbage: deleted and overwritten data, which Pebble would keep until further
// writes cause compactions. One goroutine at a time may use it.
type Collector struct {
	engine *Engine
	// writing says whether the commits since the previous call were enough for Pebble to compact by itself.
	writing periods[bool]
	// settled is the number of flushes and compactions when there was last nothing to do.
	settled    int64
	collecting bool
	restUntil  time.Duration
	tombstones tombstoneWatch
}

// CollectOptions are the conditions of [Collector.Collect].
type CollectOptions struct {
	// MinBytes is the least garbage that is worth collecting.
	MinBytes int64
	// FlushDeletions is how many deleted records are worth a flush; zero means [DefaultFlushDeletions].
	FlushDeletions int64
	// SpareBytes measures how much disk space a compaction may take while it runs.
	SpareBytes func() int64
	// UnderLoad collects even while clients write much.
	UnderLoad bool
}

// NewCollector returns a collector for the engine's garbage.
func (e *Engine) NewCollector() *Collector { return &Collector{engine: e, settled: -1} }

// Collect measures the garbage if the tables have changed, and compacts it one level further down if there is enough.
// Call it regularly. It waits for the compactions, which share the CPU budget of all others. Deletions count once they
// are flushed, which it does after many of them.
func (c *Collector) Collect(ctx context.Context, o CollectOptions) error {
	began := clock.Monotonic()
	if c.yields(o) {
		return nil
	}
	u := &c.engine.writer.throttle.usage
	counts := tombstoneCounts{deletions: u.deletions.Load(), wasted: u.wasted.Load()}
	if c.tombstones.flushDue(counts, orDefault(o.FlushDeletions, DefaultFlushDeletions)) {
		return c.engine.FlushThrottled()
	}
	if began < c.restUntil {
		return nil
	}
	m := c.engine.db.Metrics()
	changes := m.Flush.Count + m.Compact.Count
	// A snapshot keeps compactions from dropping garbage, and a running compaction may be about to drop it.
	if changes == c.settled || m.Snapshots.Count > 0 || m.Compact.NumInProgress > 0 {
		return nil
	}
	t, err := c.engine.tree()
	if err != nil {
		return err
	}
	candidates := t.compactions()
	chosen, err := c.choose(t.sum(), candidates, o.MinBytes)
	if err != nil {
		return err
	}
	c.settled, c.collecting = changes, len(chosen) > 0
	if now := clock.Monotonic(); !c.collecting {
		c.restUntil = now + min(restFactor*(now-began), longestRest)
	}
	for i := range chosen {
		if err := c.compact(ctx, chosen[i].seed, candidates, o.SpareBytes()); err != nil {
			return err
		}
		if c.yields(o) {
			break
		}
	}
	return nil
}

// yields reports whether the collection must wait for a pause in the writes.
func (c *Collector) yields(o CollectOptions) bool {
	heavy := func(r rates) bool { return r.committed > busyBytes }
	return c.writing.conclude(&c.engine.writer.throttle.usage, measurePeriod, heavy) && !o.UnderLoad
}

// choose returns the candidates that reach garbage, or none if all tables together have too little of it.
func (c *Collector) choose(all table, candidates []compaction, minBytes int64) ([]compaction, error) {
	if len(candidates) == 0 || all.bytes < minBytes {
		return nil, nil
	}
	samples, err := c.engine.sampleGarbage(&all)
	if err != nil {
		return nil, err
	}
	share := startShare
	if c.collecting {
		share = endShare
	}
	if garbageBytes(&all, samples) < max(float64(minBytes), share*float64(all.bytes)) {
		return nil, nil
	}
	lacksGarbage := func(c compaction) bool { return !c.reachesGarbage(samples) }
	return slices.DeleteFunc(slices.Clone(candidates), lacksGarbage), nil
}

// compact compacts the tables that contain the key seed. Pebble does that on every level in turn, so the output of each
// of those candidates must fit into spareBytes.
func (c *Collector) compact(ctx context.Context, seed []byte, candidates []compaction, spareBytes int64) error {
	for i := range candidates {
		step := &candidates[i]
		if !step.isReachedBy(seed) {
			continue
		}
		fits, err := c.engine.fits(step, spareBytes)
		if !fits {
			return err
		}
	}
	err := c.engine.db.Compact(ctx, seed, engine.Successor(seed), false)
	if err != nil && !errors.Is(err, errNoSpace) {
		return fmt.Errorf("compact the state engine: %w", err)
	}
	return c.engine.removeObsolete()
}

// sum describes all tables as one.
func (t tree) sum() (all table) {
	for i, one := range slices.Concat(t...) {
		if i == 0 {
			all.first = one.first
		}
		all.add(&one)
	}
	return all
}

// garbageBytes estimates the garbage in all tables. Samples miss deleted ranges that are shorter than they are.
func garbageBytes(all *table, samples []sample) float64 {
	sum := 0.0
	for i := range samples {
		sum += samples[i].garbage
	}
	return max(sum/float64(len(samples))*float64(all.bytes), float64(all.rangeBytes))
}

// reachesGarbage reports whether there is garbage in the key range of the compaction, at any level.
func (c *compaction) reachesGarbage(samples []sample) bool {
	return float64(c.rangeBytes) >= endShare*float64(c.bytes) ||
		slices.ContainsFunc(samples, func(s sample) bool { return s.garbage >= endShare && s.overlaps(&c.table) })
}
