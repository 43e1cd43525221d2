package pebble

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// usage counts what an engine is asked to do. The [throttle] follows it.
type usage struct {
	committed atomic.Int64 // bytes of all commits
	commits   atomic.Int64
	fileReads atomic.Int64 // of keys and spans in Pebble
	// mapReads are those that the map of tables has answered instead. They gain little from compactions.
	mapReads atomic.Int64
	// skipped counts the deleted and overwritten records that scans have stepped over, and wasted those of
	// scans with at least longSkip. deletions counts the committed deletions of single records.
	skipped, wasted, deletions atomic.Int64
	// reads counts reads of keys, wherever they are found, since the throttle last took the count. It stops at
	// idleReads.
	reads atomic.Int64
}

// countRead counts a read, up to idleReads. Beyond that it writes nothing, which avoids contention between CPUs.
func (u *usage) countRead() {
	if u.reads.Load() < idleReads {
		u.reads.Add(1)
	}
}

// countScan counts a scan that has taken so many steps for its live records. Most scans write nothing.
func (u *usage) countScan(live, steps int) {
	skipped := int64(steps - live)
	if skipped > 0 {
		u.skipped.Add(skipped)
	}
	if skipped >= max(longSkip, int64(live)) {
		u.wasted.Add(skipped)
	}
}

// countCommit counts a commit of so many bytes.
func (u *usage) countCommit(bytes int) {
	u.committed.Add(int64(bytes))
	u.commits.Add(1)
}

// rates has the counts of usage for one second.
type rates struct {
	committed, commits, fileReads float64
	manyReads                     bool // at least idleReads in the period; only the throttle sets it
}

// periods caches a value that is computed from the engine's load, and recomputes it once per measuring period.
type periods[T any] struct {
	mu sync.Mutex
	// began is when the current period began, with the counts of that time.
	began                         time.Time
	committed, commits, fileReads int64
	last                          T
}

// conclude returns a value computed from the engine's load in the last completed measuring period. Throttling
// decisions use it. No timer ends a period: the first call after length has passed does, by passing the period's
// commit and read rates to from and caching the result. The very first call only records the counters as a baseline,
// so the result is T's zero value until a period has ended.
func (p *periods[T]) conclude(u *usage, length time.Duration, from func(rates) T) T {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := clock.Wall()
	if lasted := now.Sub(p.began); lasted >= length {
		committed, commits, fileReads := u.committed.Load(), u.commits.Load(), u.fileReads.Load()
		if seconds := lasted.Seconds(); !p.began.IsZero() {
			p.last = from(rates{
				committed: float64(committed-p.committed) / seconds, commits: float64(commits-p.commits) / seconds,
				fileReads: float64(fileReads-p.fileReads) / seconds,
			})
		}
		p.began, p.committed, p.commits, p.fileReads = now, committed, commits, fileReads
	}
	return p.last
}
