package pebble

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// usage counts what an engine is asked to do. Flushes and compactions choose their pace by it.
type usage struct {
	committed atomic.Int64 // bytes of all commits
	commits   atomic.Int64
	fileReads atomic.Int64 // of keys and spans in Pebble
	// reads counts reads of keys, wherever they are found, since pace last took the count. It stops at idleReads.
	reads atomic.Int64
}

// countRead counts a read. Once there are enough, readers no longer write to memory that they share.
func (u *usage) countRead() {
	if u.reads.Load() < idleReads {
		u.reads.Add(1)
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
	manyReads                     bool // at least idleReads in the period; only pace sets it
}

// periods divides time into periods, and remembers a conclusion from the usage in the last one.
type periods[T any] struct {
	mu sync.Mutex
	// began is when the current period began, with the counts of that time.
	began                         time.Time
	committed, commits, fileReads int64
	last                          T
}

// conclude returns the conclusion from the last period, or T's zero value during the first. If the current period has
// lasted for length, conclude ends it first and calls from.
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
