package bench

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// maxConnectionWait is how long a scheduled operation waits for a free connection before it is dropped. Otherwise the
// latencies of a slow server would mainly show the queue in front of the connections.
const maxConnectionWait = 10 * time.Millisecond

// schedule determines when operations are due, at a fixed rate.
type schedule struct {
	start time.Time
	rate  float64
	next  atomic.Int64 // number of the first operation that no worker has taken
}

// take gives a worker with a free connection the next n operations, which are due together. left is the number of
// earlier operations that are dropped because no connection became free within maxConnectionWait of their due time.
// Sending them late would measure the benchmark's own queue rather than the server.
func (s *schedule) take(now time.Time, n int) (due time.Time, left int64) {
	for {
		next := s.next.Load()
		first := max(next, s.dueBefore(now.Add(-maxConnectionWait)))
		if s.next.CompareAndSwap(next, first+int64(n)) {
			return s.start.Add(time.Duration(float64(first+int64(n)-1) / s.rate * float64(time.Second))), first - next
		}
	}
}

// dueBefore returns the number of operations that are due before a time.
func (s *schedule) dueBefore(at time.Time) int64 { return int64(at.Sub(s.start).Seconds() * s.rate) }

// untaken returns how many operations between two times no worker has taken or dropped, as when a server hangs until
// the end of the run.
func (s *schedule) untaken(begin, end time.Time) int64 {
	return max(0, s.dueBefore(end)-max(s.next.Load(), s.dueBefore(begin)))
}

// awaitDue waits until a round of fresh operations is due at the benchmark's fixed rate; false ends the worker. Without
// a schedule a round is due at once. Latency is measured from the due time (w.begun), so that it includes any delay in
// sending. Operations that the schedule has dropped as overdue count as unsent.
func (w *worker) awaitDue(ctx context.Context, fresh int) bool {
	s := w.run.schedule
	if s == nil || fresh == 0 {
		w.begun = clock.Wall()
		return true
	}
	now := clock.Wall()
	due, left := s.take(now, fresh)
	if w.isMeasured || w.run.measuring(now) {
		w.tally.unsent += left
	}
	w.begun = due
	return (w.run.end.IsZero() || due.Before(w.run.end)) && pause(ctx, due.Sub(now))
}
