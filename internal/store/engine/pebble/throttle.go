package pebble

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// throttle makes an engine's background work sleep, so that it leaves CPU time to client requests. Yielding is not
// enough: while some goroutine can run, Go's scheduler polls the network only every ten milliseconds, and a write would
// wait for that on each node that it passes.
//
// Both of its rules follow the clients' recent [activity]:
//   - Writers of level 0, and other work in small steps, call [throttle.pause]. They sleep for [pauseLength].
//   - Compactions into lower levels call [throttle.charge]. Together they stay within [compactionShare].
//
// A [keyMeter] makes these calls for a goroutine that writes keys.
type throttle struct {
	usage   usage
	periods periods[rates]

	waiters atomic.Int32 // callers that have turned pauses off with [throttle.skipPauses]
	backlog atomic.Bool  // flushes or compactions do not keep up with commits; set by [Engine.updateThrottle]
	pauses  atomic.Uint32
	// sleepMu serializes the sleeps of memoryReadSleep, so that several background goroutines together use no more CPU
	// time than one.
	sleepMu sync.Mutex

	layers    atomic.Int32 // of level 0, after the last flush or compaction
	unlimited atomic.Bool  // compactions have no CPU budget to keep
	budget    struct {
		sync.Mutex
		share     cpuShare  // at the last charge
		paidUntil time.Time // when the work so far fits into the budget
	}
}

// rates returns the engine's load in the last completed measurePeriod.
func (t *throttle) rates() rates {
	return t.periods.conclude(&t.usage, measurePeriod, func(r rates) rates {
		reads := t.usage.reads.Swap(0)
		r.manyReads = reads >= idleReads
		return r
	})
}

// pause gives client requests CPU time. Background work, such as a flush, calls it after each small step.
func (t *throttle) pause() {
	number := t.pauses.Add(1)
	length := pauseLength(pauseState{
		activity: t.rates().activity(), awaited: t.waiters.Load() > 0, backlog: t.backlog.Load(), number: number,
	})
	if length == memoryReadSleep {
		t.sleepMu.Lock()
		defer t.sleepMu.Unlock()
	}
	sleepOrYield(length)
}

// skipPauses keeps pauses from sleeping until done is called. It is for callers that block on a flush.
func (t *throttle) skipPauses() (done func()) {
	t.waiters.Add(1)
	return func() { t.waiters.Add(-1) }
}

// charge accounts for a compaction's slice of work that has just ended, and sleeps until the CPU budget covers it.
func (t *throttle) charge(work time.Duration) {
	wait := t.book(work)
	sleepOrYield(wait)
}

// book adds a slice of work to the CPU budget that all compactions share, and returns how long the compaction must
// sleep. That is zero or less if the budget already covers the work.
func (t *throttle) book(work time.Duration) time.Duration {
	if t.unlimited.Load() {
		return 0
	}
	share := compactionShare(t.rates(), runtime.GOMAXPROCS(0), int(t.layers.Load()))
	t.budget.Lock()
	defer t.budget.Unlock()
	now := clock.Wall()
	t.budget.share = share
	t.budget.paidUntil = payFor(work, share, t.budget.paidUntil, now)
	return t.budget.paidUntil.Sub(now)
}

// admitsCompaction reports whether the CPU budget is large enough for another compaction, given the number that are
// running. The first one is always admitted. The caller may hold Pebble's locks.
func (t *throttle) admitsCompaction(running int) bool {
	t.budget.Lock()
	defer t.budget.Unlock()
	return t.budget.share >= compactionsShare*cpuShare(running)
}

// sleepOrYield sleeps for d. If no sleep is due, it still yields the CPU to requests.
func sleepOrYield(d time.Duration) {
	if d <= 0 {
		runtime.Gosched()
		return
	}
	<-clock.After(d)
}
