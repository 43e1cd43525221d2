package pebble

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/base/clock"
)

// scheduler starts Pebble's compactions like Pebble's own scheduler, as far as admits allows.
type scheduler struct {
	admits func(running int) bool
	db     pebble.DBForCompaction

	running atomic.Int32
	// wake makes grant look for compactions, and stop ends it.
	wake, stop chan struct{}
	granting   sync.WaitGroup
}

var (
	_ pebble.CompactionScheduler   = (*scheduler)(nil)
	_ pebble.CompactionGrantHandle = (*scheduler)(nil)
)

func newScheduler(admits func(running int) bool) *scheduler {
	return &scheduler{admits: admits, wake: make(chan struct{}, 1), stop: make(chan struct{})}
}

// Register implements pebble.CompactionScheduler.
func (s *scheduler) Register(_ int, db pebble.DBForCompaction) {
	s.db = db
	s.granting.Go(s.grant)
}

// Unregister implements pebble.CompactionScheduler.
func (s *scheduler) Unregister() {
	close(s.stop)
	s.granting.Wait()
}

// TrySchedule implements pebble.CompactionScheduler. After a refusal Pebble does not ask again: it waits for grant.
func (s *scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	if s.reserve() {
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

// reserve counts one more compaction as running, if one may start.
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

// grant starts compactions that wait, until Unregister is called.
func (s *scheduler) grant() {
	var again <-chan time.Time // nil while no compaction waits
	for {
		select {
		case <-s.stop:
			return
		case <-s.wake:
		case <-again:
		}
		if again = nil; !s.startWaiting() {
			again = clock.After(measurePeriod)
		}
	}
}

// startWaiting starts compactions as long as it may, and reports whether none is left.
func (s *scheduler) startWaiting() bool {
	for s.reserve() {
		if waits, _ := s.db.GetWaitingCompaction(); !waits || !s.db.Schedule(s) {
			s.running.Add(-1)
			return true
		}
	}
	return false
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
