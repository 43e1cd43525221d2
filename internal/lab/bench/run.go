package bench

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// finishTimeout is how long the operations in flight may take after the measured time.
	finishTimeout = 2 * time.Second

	// fillTimeout is how long Fill continues without any success.
	fillTimeout = 30 * time.Second
)

// run is the state that the workers share.
type run struct {
	config     Config
	options    client.Options
	topology   *topology
	schedule   *schedule // nil without a rate
	valueBlock []byte    // random bytes, from which values are cut

	fill      bool
	begin     time.Time // of the measured time
	end       time.Time // of the measured time; zero if operations are counted instead
	remaining atomic.Int64

	mu struct {
		sync.Mutex
		failed error
	}
}

// newRun validates config and returns the state that a benchmark's workers share. It asks for the slot map if that is
// needed: in cluster mode, unless [Config].Exchange replaces the Redis protocol.
func newRun(ctx context.Context, config Config) (*run, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	r := &run{config: config, valueBlock: randomBlock(&config)}
	if config.Exchange != nil {
		return r, nil
	}
	r.options = config.Access
	r.options.Timeout = config.Timeout
	var err error
	r.topology, err = newTopology(ctx, &config, r.options)
	return r, err
}

// Run runs the load of config and returns the measurements. Failed operations are part of the result. An error means
// that nothing could be measured: there is no cluster, a server process has ended, or ctx ended.
func Run(ctx context.Context, config Config) (*Result, error) {
	r, err := newRun(ctx, config)
	if err != nil {
		return nil, err
	}
	if config.Rate > 0 {
		r.schedule = &schedule{start: clock.Wall(), rate: config.Rate}
	}
	r.begin = clock.Wall().Add(config.Warmup)
	stop := context.CancelFunc(nil)
	if config.Operations > 0 {
		r.remaining.Store(config.Operations)
		ctx, stop = context.WithCancel(ctx)
	} else {
		r.end = r.begin.Add(config.Duration)
		ctx, stop = context.WithDeadline(ctx, r.end.Add(finishTimeout))
	}
	tallies, wait := r.start(ctx)
	defer wait()
	defer stop() // runs before wait, because after an error the workers wait for it

	m := meter{proc: config.Proc, pids: config.ServerPIDs}
	if !pause(ctx, config.Warmup) {
		return nil, fmt.Errorf("warm-up: %w", context.Cause(ctx))
	}
	began := clock.Wall()
	before, err := m.read()
	if err != nil {
		return nil, err
	}
	if r.end.IsZero() {
		wait()
	} else {
		pause(ctx, r.end.Sub(clock.Wall()))
	}
	if err := context.Cause(ctx); err != nil {
		return nil, fmt.Errorf("measure: %w", err)
	}
	metered := clock.Wall().Sub(began)
	after, err := m.read()
	if err != nil {
		return nil, err
	}
	wait()
	measured := metered
	if !r.end.IsZero() {
		measured = config.Duration
	}
	result := newResult(tallies, measured)
	// Operations that were due but that no worker has taken, as when a server hangs, count as unsent.
	if r.schedule != nil && !r.end.IsZero() {
		result.Unsent += r.schedule.untaken(r.begin, r.end)
	}
	return result, result.addUsage(before, after, metered)
}

// Fill writes each of config's keys once, and repeats failed writes. It ignores config's read percentage, durations and
// counts. It fails if nothing succeeds for half a minute.
func Fill(ctx context.Context, config Config) error {
	config.ReadPercent, config.WaitReplicas, config.Operations = 0, 0, config.Keys
	r, err := newRun(ctx, config)
	if err != nil {
		return err
	}
	r.fill, r.begin = true, clock.Wall()
	r.options.PerShardOrder = !config.Cluster
	r.remaining.Store(config.Keys)
	_, wait := r.start(ctx)
	wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.failed == nil {
		return context.Cause(ctx)
	}
	return r.mu.failed
}

// start starts the workers. wait returns when they have ended.
func (r *run) start(ctx context.Context) (tallies []*tally, wait func()) {
	var group sync.WaitGroup
	for i := range r.config.Connections {
		w := newWorker(r, i)
		tallies = append(tallies, w.tally)
		group.Go(func() { w.loop(ctx) })
	}
	return tallies, group.Wait
}

// takeOperations returns how many new operations a benchmark worker may start, to fill its pipeline; 0 ends the worker
// once it has nothing to retry. The warm-up and a timed run have no limit. A run with a fixed count (r.end is zero)
// takes them from the shared r.remaining.
func (r *run) takeOperations(w *worker) int {
	want := int64(max(r.config.Pipeline-len(w.retry), 0))
	now := clock.Wall()
	switch {
	case !r.end.IsZero() && now.Before(r.end), now.Before(r.begin):
		return int(want)
	case !r.end.IsZero():
		w.retry = nil
		return 0
	}
	w.isMeasured = true // these operations count in the result, whenever they end
	for {
		left := r.remaining.Load()
		n := min(want, left)
		if n == 0 {
			return 0
		}
		if r.fill {
			w.sequence = left - n // Fill writes the n keys from this number on, which no other worker gets
		}
		if r.remaining.CompareAndSwap(left, left-n) {
			return int(n)
		}
	}
}

// next returns a benchmark worker's next operation: for [Fill] a write of the next key that the worker has taken, and
// otherwise a read or write of a random key.
func (r *run) next(w *worker) operation {
	if r.fill {
		w.sequence++
		return operation{key: w.sequence - 1}
	}
	return operation{
		key:  w.random.Int64N(r.config.Keys),
		read: r.config.ReadPercent > 0 && w.random.IntN(100) < r.config.ReadPercent,
	}
}

// measuring reports whether an operation that ends now is counted.
func (r *run) measuring(now time.Time) bool {
	return !now.Before(r.begin) && !r.end.IsZero() && now.Before(r.end)
}

// pauseAfterErrors pauses a benchmark worker after a round without success, with exponential backoff and jitter. It
// returns false if the worker must end: ctx has ended, or its part of [Fill] has made no progress for fillTimeout.
func (r *run) pauseAfterErrors(ctx context.Context, w *worker) bool {
	if r.fill && clock.Wall().Sub(w.lastSuccess) > fillTimeout {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.mu.failed == nil {
			r.mu.failed = fmt.Errorf("fill: no key written for %v: %s", fillTimeout, w.lastError)
		}
		return false
	}
	w.pause = backoff.Exponential{First: errorPause, Max: maxErrorPause}.Next(w.pause)
	return pause(ctx, w.pause/2+time.Duration(w.random.Int64N(int64(w.pause))))
}

// pause waits for d; it returns false as soon as ctx ends.
func pause(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	return clock.SleepUnless(ctx.Done(), d)
}
