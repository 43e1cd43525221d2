package pebble

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/base/clock"
)

// scheduler decides when Pebble's compactions start. It works like Pebble's own scheduler, but also asks admits, so
// that the engine can postpone compactions for a full disk or the CPU budget.
type scheduler struct {
	admits func(running int) bool
	// changed is called on the scheduler's goroutine after a compaction has ended, and at some other times.
	changed func()
	large   *largeRecords
	db      pebble.DBForCompaction

	running atomic.Int32
	// wake makes grant look for compactions, and stop ends it.
	wake     chan struct{}
	stop     context.CancelFunc
	granting sync.WaitGroup
}

// reservedGrant is the handle of a compaction that may hold memory.
type reservedGrant struct {
	*scheduler
	release func()
}

// Done implements pebble.CompactionGrantHandle.
func (g reservedGrant) Done() {
	g.release()
	g.scheduler.Done()
}

var (
	_ pebble.CompactionScheduler   = (*scheduler)(nil)
	_ pebble.CompactionGrantHandle = (*scheduler)(nil)
)

func newScheduler(admits func(running int) bool, changed func(), large *largeRecords) *scheduler {
	return &scheduler{admits: admits, changed: changed, large: large, wake: make(chan struct{}, 1)}
}

// Register implements pebble.CompactionScheduler.
func (s *scheduler) Register(_ int, db pebble.DBForCompaction) {
	ctx, stop := context.WithCancel(context.Background())
	s.db, s.stop = db, stop
	s.granting.Go(func() { s.grant(ctx) })
}

// Unregister implements pebble.CompactionScheduler.
func (s *scheduler) Unregister() {
	s.stop()
	s.granting.Wait()
}

// TrySchedule implements pebble.CompactionScheduler. After a refusal Pebble does not ask again: it waits for grant.
func (s *scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	started := !s.large.needMemory() && s.reserve() // only grant may wait for memory
	if started {
		return true, s
	}
	s.wakeUp()
	return false, nil
}

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler.
func (s *scheduler) UpdateGetAllowedWithoutPermission() { s.wakeUp() }

func (s *scheduler) wakeUp() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// reserve counts one more compaction as running, if both the engine's policy and Pebble's concurrency limit allow
// another. It reports whether it did. The compare-and-swap keeps concurrent callers from exceeding the limits
// together.
func (s *scheduler) reserve() bool {
	for {
		n := s.running.Load()
		if !s.admits(int(n)) || int(n) >= s.db.GetAllowedWithoutPermission() {
			return false
		}
		if s.running.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// grant is the scheduler's goroutine, which runs until Unregister. It starts the compactions that were refused
// earlier, since Pebble does not ask again. It tries when it is woken, and after a refusal also on a timer: no event
// signals that the engine admits compactions again, as when the disk has space again.
func (s *scheduler) grant(ctx context.Context) {
	var again <-chan time.Time // nil while no compaction waits
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
			s.changed()
		case <-again:
		}
		if again = nil; !s.startWaiting(ctx) {
			again = clock.After(measurePeriod)
		}
	}
}

// startWaiting starts the compactions that Pebble has waiting, as many as the limits allow. It returns true if Pebble
// has no more to start, and false if a limit stopped it, in which case the caller must retry later.
func (s *scheduler) startWaiting(ctx context.Context) bool {
	for s.reserve() {
		started := s.startNext(ctx)
		if !started {
			s.running.Add(-1) // undo the reservation: no compaction has started
			return true
		}
	}
	return false
}

// startNext starts one waiting compaction once it has its memory. It returns false if there is none.
func (s *scheduler) startNext(ctx context.Context) bool {
	waits, _ := s.db.GetWaitingCompaction()
	if !waits {
		return false
	}
	release := s.large.reserve(ctx)
	started := s.db.Schedule(reservedGrant{s, release})
	if !started {
		release()
	}
	return started
}

// Done implements pebble.CompactionGrantHandle.
func (s *scheduler) Done() {
	s.running.Add(-1)
	s.wakeUp()
}

// Started implements pebble.CompactionGrantHandle.
func (*scheduler) Started() {}

// MeasureCPU implements pebble.CompactionGrantHandle.
func (*scheduler) MeasureCPU(pebble.CompactionGoroutineKind) {}

// CumulativeStats implements pebble.CompactionGrantHandle.
func (*scheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}
