package queries

import (
	"context"
	"runtime"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/semaphore"
)

const (
	// maxTasks bounds the tasks that have begun, each with an engine snapshot. Further ones wait.
	maxTasks = 256
	// maxSlicing bounds the slow tasks that take turns on one CPU, and maxLong the long ones of the node, since each
	// holds its intermediate results.
	maxSlicing, maxLong = 4, 64
	// longSlices is the number of time slices from which a task is long.
	longSlices = 50
	// timeSlice is how long a task runs before it yields to waiting ones. Most tasks end within their first slice.
	timeSlice = 5 * time.Millisecond
	// yieldInterval is how often a task lets the cores run. Go would preempt it only after 10 ms.
	yieldInterval = 500 * time.Microsecond
)

// scheduler shares the CPUs among tasks, as a multilevel feedback queue. A task's first time slice has a queue of its
// own (quick), so quick tasks do not wait for slow ones. Slow tasks (slicing) run round-robin, and leave a quarter of
// the CPUs, rounded up, to the rest of the node. After longSlices a task moves to the class long, which frees its place
// for the next slow one. All long tasks together get as many slices as one slow task on each CPU.
//
// Each channel is a semaphore: it holds a token for each task that it has admitted.
type scheduler struct {
	processors                  int
	tasks, quick, slicing, slow chan struct{}
	long, longRunning           chan struct{}
}

// newScheduler returns the CPU scheduler for this node's searches. Tasks in their first time slice may use all CPUs.
// Slower tasks get three quarters of them, and at least one.
func newScheduler() *scheduler {
	n := runtime.GOMAXPROCS(0)
	slow := max(n*3/4, 1)
	return &scheduler{
		processors: n, tasks: make(chan struct{}, maxTasks), quick: make(chan struct{}, n),
		slicing: make(chan struct{}, slow*maxSlicing), slow: make(chan struct{}, slow),
		long: make(chan struct{}, maxLong), longRunning: make(chan struct{}, slow),
	}
}

// close waits for all tasks, and admits no more.
func (s *scheduler) close() {
	for range maxTasks {
		s.tasks <- struct{}{}
	}
}

// task implements [gather.Scheduler].
type task struct {
	*scheduler
	ctx  context.Context
	gone func() bool

	deadline, yieldAt, sliceEnd time.Duration
	running                     chan struct{} // quick or slow while the task has a token of that
	class                       chan struct{} // slicing or long once the task has a token of that
	hasLongToken                bool
	slices                      int
	stopped                     bool
}

// admit returns a task that must be ended, or nil if it has been stopped while it waited.
func (s *scheduler) admit(ctx context.Context, timeout time.Duration, gone func() bool) *task {
	t := &task{scheduler: s, ctx: ctx, gone: gone, deadline: clock.Monotonic() + timeout}
	if ctx.Err() != nil || !t.acquire(s.tasks) {
		return nil
	}
	return t
}

func (t *task) end() {
	<-t.tasks
	t.leaveClass()
}

// leaveClass must be called when the task has no intermediate results any more.
func (t *task) leaveClass() {
	if t.class != nil {
		<-t.class
	}
	t.class, t.slices = nil, 0
}

// Run implements [gather.Scheduler]: it calls work once a CPU is free for the search's first time slice. If the task
// stops while it waits, work still runs, and ends at its first call of GoOn.
func (t *task) Run(work func()) {
	if t.acquire(t.quick) {
		t.running = t.quick
	}
	defer t.releaseCPU()
	work()
}

// GoOn implements [gather.Scheduler]. A running search calls it often, and stops when it returns false: after its
// deadline or a cancellation. It is also the preemption point: it yields to other goroutines every yieldInterval, and
// at the end of a time slice it gives up the CPU and waits for another slice.
func (t *task) GoOn() bool {
	switch now := clock.Monotonic(); {
	case t.stopped || now < t.yieldAt:
	case now < min(t.sliceEnd, t.deadline):
		runtime.Gosched()
		resumed := clock.Monotonic()
		// The time for which other goroutines ran does not count against the slice.
		t.yieldAt, t.sliceEnd = resumed+yieldInterval, t.sliceEnd+resumed-now
	case t.wanted() && t.running != nil:
		t.releaseCPU()
		t.awaitSlice()
	default:
		t.beginSlice()
	}
	return !t.stopped
}

// awaitSlice blocks a search that has used up its time slice until it gets another one, or is stopped. The search first
// needs a place in its class: slicing, or long after longSlices slices. The classes limit how many searches hold
// intermediate results. A long search also needs a longRunning token, so that long ones cannot crowd out the others.
func (t *task) awaitSlice() {
	class := t.slicing
	if t.slices++; t.slices >= longSlices {
		class = t.long
	}
	if class != t.class {
		if !t.acquire(class) { // before it leaves its class, so that the number of tasks with results stays bounded
			return
		}
		if t.class != nil {
			<-t.class
		}
		t.class = class
	}
	if class == t.long {
		if t.hasLongToken = t.acquire(t.longRunning); !t.hasLongToken {
			return
		}
	}
	if t.acquire(t.slow) {
		t.running = t.slow
	}
}

func (t *task) wanted() bool {
	t.stopped = t.stopped || clock.Monotonic() >= t.deadline || t.ctx.Err() != nil || t.gone()
	return !t.stopped
}

func (t *task) beginSlice() {
	now := clock.Monotonic()
	t.yieldAt, t.sliceEnd = now+yieldInterval, now+timeSlice
}

// releaseCPU returns the semaphore tokens of the search's current time slice, so that another search can run. The task
// keeps its place in its class, because it still holds intermediate results.
func (t *task) releaseCPU() {
	if t.running != nil {
		<-t.running
		t.running = nil
	}
	if t.hasLongToken {
		<-t.longRunning
		t.hasLongToken = false
	}
}

// acquire waits for a token, and begins a time slice. It returns false if the task has stopped instead.
func (t *task) acquire(tokens semaphore.Semaphore) bool {
	defer t.beginSlice()
	return tokens.Acquire(t.wanted)
}
