package indexer

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/katakv/katakv/internal/store/search/segment"
)

// Lane is a kind of background job. Each lane needs its own workers, so that slow jobs do not delay urgent ones.
type Lane int

// The lanes.
const (
	Update     Lane = iota // indexes changed and existing keys
	ShortMerge             // merges small segments in memory
	LongMerge              // merges segments into a file, and builds vector graphs
	Checkpoint             // makes the indexes durable, and deletes unused files
	Transfer               // copies indexes from other nodes
	Lanes                  // the number of lanes
)

// Job is background work. It must be run exactly once, and ends early if goOn returns false.
type Job func(goOn func() bool)

// Never is the time at which a lane without work is due.
const Never = time.Duration(math.MaxInt64)

const (
	// updateDelay is how long dirty keys are collected, so that a trickle of writes makes few segments.
	updateDelay = time.Second
	// retryDelay is the pause after a failed job. If a replica was only unavailable, the first pause is
	// firstRetryDelay, and each further one twice as long.
	retryDelay, firstRetryDelay = 2 * time.Second, 50 * time.Millisecond
)

// laneState is the scheduling state of a partition in one lane.
type laneState struct {
	queued, running bool
	failures        int // of the last jobs in a row
	retryAt         time.Duration
	merging         []segmentRef // the inputs of a running merge
}

// end resets a partition's scheduling state after a background job, and counts consecutive failures. retryAt applies
// only after a failure. An unavailable replica is retried sooner than other failures, with exponential backoff.
func (l *laneState) end(now time.Duration, failed, unavailable bool) {
	const maxDoublings = 8
	next := laneState{queued: l.queued, retryAt: now + retryDelay}
	if failed {
		next.failures = l.failures + 1
	}
	if unavailable {
		next.retryAt = now + min(firstRetryDelay<<min(l.failures, maxDoublings), retryDelay)
	}
	*l = next
}

// Next returns the next due background job of a kind (lane), for a worker to run. If there is none, it returns the time
// at which to call Next again, unless Config.Wake is called before. Partitions are served round-robin.
func (x *Indexer) Next(lane Lane) (job Job, at time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	now := x.cfg.Now()
	switch {
	case lane == Checkpoint:
		return x.nextCheckpointLocked(now)
	case lane == Update && x.listed.Load() != x.changes.Load():
		return func(func() bool) {
			if err := x.listReplicas(); err != nil {
				x.cfg.Warn(err)
			}
		}, now
	// Updates and short merges create segments in memory, so they pause at the heap limit.
	case lane <= ShortMerge && x.heapBytes >= x.heapLimit:
		return nil, Never // the checkpoint wakes these lanes
	}
	at, queue := Never, &x.queues[lane]
	if lane == Transfer {
		at = x.expireUploadsLocked(now)
	}
	for range len(*queue) {
		p := (*queue)[0]
		(*queue)[0], *queue = nil, (*queue)[1:]
		work, due := x.planLocked(p, lane, now)
		// A partition stays in the queue only if it has work at a later time. A job that ends enqueues it again.
		if p.lanes[lane].queued = work == nil && due != Never; p.lanes[lane].queued {
			*queue, at = append(*queue, p), min(at, due)
		}
		if work != nil {
			p.lanes[lane].running = true
			return func(goOn func() bool) { x.run(p, lane, work, goOn) }, now
		}
	}
	return nil, at
}

// MaxWorkers returns how many updates, and as many short merges, fit into memory at a time.
func (x *Indexer) MaxWorkers() int { return x.cfg.MemoryBytes / stepShare / x.stepWork }

// task is the part of a job that differs between lanes.
type task func(goOn func() bool) error

// planLocked decides what background work of a kind (lane) a partition needs. It returns a task to run now, or nil and
// the time at which one may be due. An update task indexes one bounded batch of changed or existing keys.
func (x *Indexer) planLocked(p *partition, lane Lane, now time.Duration) (task, time.Duration) {
	switch l := &p.lanes[lane]; {
	case p.dropped.Load() || l.running || lane == Update && (!p.staleLocked() || p.state.awaitsTransfer()):
		return nil, Never
	case l.failures > 0 && now < l.retryAt:
		return nil, l.retryAt
	case lane == Transfer:
		return x.planTransferLocked(p, now)
	case lane != Update:
		return x.planMergeLocked(p, lane, now)
	// Dirty keys accumulate until updateAt, so that a trickle of writes does not create many tiny segments. An
	// untracked partition, whose first update or backfill is not complete, does not wait.
	case p.tracked && now < p.updateAt && !x.urgentLocked(p):
		return nil, p.updateAt
	}
	return func(goOn func() bool) error {
		u := x.newUpdate(p, goOn)
		defer u.close()
		if !u.lock() {
			return segment.ErrStopped
		}
		defer p.stateLock.Release()
		err := u.begin()
		if err == nil {
			err = u.step()
		}
		// A damaged file takes precedence over err, which it may have caused.
		return cmp.Or(x.verifyModified(u.opened, goOn), err)
	}, now
}

// run executes one background task for a partition, and logs unexpected errors. Afterwards it records the result for
// the retry backoff, and enqueues the partition again, because more work may remain.
func (x *Indexer) run(p *partition, lane Lane, work task, goOn func() bool) {
	failed, unavailable := true, false // also after a panic
	defer func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		p.lanes[lane].end(x.cfg.Now(), failed, unavailable)
		// While updates fail, nothing reduces the backlog, so it must not keep delaying writes.
		if failed && lane == Update {
			x.addBacklogLocked(p, -p.backlog)
		}
		// The long merge is planned again, because this job may have released its inputs or memory for it.
		if x.enqueueLocked(p, lane); lane == ShortMerge || !p.lanes[LongMerge].queued {
			x.enqueueLocked(p, LongMerge)
		}
	}()
	// Each check for cancellation also lets the mapped files release resident pages.
	goOn = x.polling(goOn)
	err := x.guard(p, func() error { return work(goOn) })
	// These errors need no backoff: a damaged partition has been reset, a stopped job was canceled, and a full heap
	// pauses the lane until a checkpoint.
	failed = err != nil && !errors.Is(err, segment.ErrDamaged) && !errors.Is(err, segment.ErrStopped) &&
		!errors.Is(err, errNoMemory)
	if unavailable = errors.Is(err, errUnavailable); failed && !unavailable {
		x.cfg.Warn(fmt.Errorf("index %q of %v: %w", p.index.Name, p.replica.shard, err))
	}
}

func (x *Indexer) enqueueLocked(p *partition, lane Lane) {
	if !p.lanes[lane].queued {
		p.lanes[lane].queued = true
		x.queues[lane] = append(x.queues[lane], p)
	}
	x.cfg.Wake(lane)
}

// polling returns a goOn that also lets the files release memory.
func (x *Indexer) polling(goOn func() bool) func() bool {
	return func() bool {
		x.cfg.Files.Poll()
		return goOn()
	}
}
