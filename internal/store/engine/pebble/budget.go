package pebble

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/base/clock"
)

// A bulk load leaves minutes of compaction work behind. Run at full speed, that work starves requests, and starved
// requests make the engine look idle. So compactions get a budget of CPU time that follows the write rate, not the size
// of the backlog, and they always leave gaps in which Go's scheduler polls the network. Only a level 0 that approaches
// l0StopWrites lifts the limit.

// cpuShare is CPU time per unit of wall time: 1 is one processor.
type cpuShare float64

const (
	// quietShare applies while clients only read from memory, and gain nothing from compactions.
	quietShare cpuShare = 0.04

	// busyShare applies to any other load. fileReadShare is added while many reads pass through level 0.
	busyShare, fileReadShare cpuShare = 0.1, 0.1

	// furtherShare is added for each processor after the first, since requests then have others to run on.
	furtherShare cpuShare = 0.3

	// mostShare is the limit for each processor, and the budget of an idle engine.
	mostShare cpuShare = 0.75

	// bytesPerProcessor is the write rate that adds one processor to the budget: enough to rewrite each small record
	// about ten times.
	bytesPerProcessor = 16 << 20

	// Between these depths of level 0 the budget rises to all processors, so that commits do not reach l0StopWrites.
	urgentLayers, criticalLayers = bulkLayers + 8, bulkLayers + 48

	// compactionsShare is how much budget each running compaction needs. More of them would only finish later, and
	// Pebble would compact level 0 into itself while the level below is taken.
	compactionsShare cpuShare = 0.4

	// A compaction reads the clock after every clockKeys keys, and is charged once it has worked for shortestSlice.
	clockKeys, shortestSlice = 16, 200 * time.Microsecond

	// longestSlice limits one charge: a longer slice has mostly waited for the disk or for a processor.
	longestSlice = 2 * time.Millisecond

	// sleepCredit is how much unused time may be spent later. A sleep lasts up to that much longer than requested.
	sleepCredit = time.Millisecond
)

// compactionShare returns the budget of all compactions together.
func compactionShare(r rates, processors, layers int) cpuShare {
	all := cpuShare(processors)
	share := mostShare * all
	switch r.activity() {
	case quiet:
		share = quietShare * all
	case busy:
		needed := busyShare + furtherShare*(all-1) + cpuShare(r.committed/bytesPerProcessor)
		if r.fileReads > quietFileReads {
			needed += fileReadShare
		}
		share = min(share, needed)
	case idle:
	}
	urgency := min(max(cpuShare(layers-urgentLayers)/(criticalLayers-urgentLayers), 0), 1)
	return share + urgency*(all-share)
}

// budget makes compactions sleep so that together they stay within compactionShare.
type budget struct {
	pace      *pace
	db        atomic.Pointer[pebble.DB] // nil until it is open
	layers    periods[int]              // of level 0
	unlimited atomic.Bool

	mu        sync.Mutex
	share     cpuShare  // at the last charge
	paidUntil time.Time // when the work so far fits into the budget
}

// admits reports whether another compaction may start while so many run. Pebble's locks may be held.
func (b *budget) admits(running int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.share >= compactionsShare*cpuShare(running)
}

// depth returns the layers of level 0, as they were at most bulkPeriod ago. It takes Pebble's lock.
func (b *budget) depth() int {
	return b.layers.conclude(&b.pace.usage, bulkPeriod, func(rates) int {
		if db := b.db.Load(); db != nil {
			return int(db.Metrics().Levels[0].Sublevels)
		}
		return 0
	})
}

// charge accounts for a slice of work that has just ended, and sleeps until the budget covers it.
func (b *budget) charge(work time.Duration) {
	if wait := b.book(min(work, longestSlice)); wait > 0 {
		<-clock.After(wait)
		return
	}
	runtime.Gosched()
}

// book adds work to the account, and returns how long the caller must wait.
func (b *budget) book(work time.Duration) time.Duration {
	if b.unlimited.Load() {
		return 0
	}
	share := compactionShare(b.pace.rates(), runtime.GOMAXPROCS(0), b.depth())
	b.mu.Lock()
	defer b.mu.Unlock()
	now := clock.Wall()
	if earliest := now.Add(-work - sleepCredit); b.paidUntil.Before(earliest) {
		b.paidUntil = earliest
	}
	b.share, b.paidUntil = share, b.paidUntil.Add(time.Duration(cpuShare(work)/share))
	return b.paidUntil.Sub(now)
}

// budgetedPolicy is throttledPolicy for the levels below 0, which only compactions write.
type budgetedPolicy struct {
	pebble.FilterPolicy
	budget *budget
}

// NewWriter implements pebble.FilterPolicy.
func (p budgetedPolicy) NewWriter(kind pebble.FilterType) pebble.FilterWriter {
	return &budgetedWriter{FilterWriter: p.FilterPolicy.NewWriter(kind), budget: p.budget, began: clock.Wall()}
}

type budgetedWriter struct {
	pebble.FilterWriter
	budget *budget
	keys   int
	began  time.Time // of the current slice
}

// AddKey implements pebble.FilterWriter.
func (w *budgetedWriter) AddKey(key []byte) {
	if w.keys++; w.keys%clockKeys == 0 {
		if work := clock.Wall().Sub(w.began); work >= shortestSlice {
			w.budget.charge(work)
			w.began = clock.Wall()
		}
	}
	w.FilterWriter.AddKey(key)
}
