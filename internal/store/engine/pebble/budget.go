package pebble

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/base/clock"
)

// Compactions at full speed starve requests, and starved requests make the engine look idle. So compactions get a
// small budget of CPU time, and leave gaps in which Go's scheduler polls the network. Under heavy writes level 0 then
// grows until it raises the budget enough. That depth also makes each compaction rewrite less for the same data.

// cpuShare is CPU time per unit of wall time: 1 is one CPU.
type cpuShare float64

const (
	// memoryReadShare applies while clients only read from memory or through the map of tables, and gain little from
	// compactions.
	memoryReadShare cpuShare = 0.04

	// busyShare applies to any other load. fileReadShare is added while many reads pass through level 0.
	busyShare, fileReadShare cpuShare = 0.1, 0.1

	// furtherShare is added for each CPU after the first, since requests then have others to run on.
	furtherShare cpuShare = 0.3

	// mostShare is the limit for each CPU, and the budget of an idle engine.
	mostShare cpuShare = 0.75

	// Between these depths of level 0 the budget rises to all CPUs, since every read pays for each layer.
	urgentLayers, criticalLayers = 16, 80

	// compactionsShare is how much budget each running compaction needs. More of them would only finish later, and
	// Pebble would compact level 0 into itself while another compaction holds the level below.
	compactionsShare cpuShare = 0.4

	// A compaction reads the clock after every clockKeys keys, and is charged once it has worked for shortestSlice.
	clockKeys, shortestSlice = 16, 200 * time.Microsecond

	// longestSlice limits one charge: a longer slice has mostly waited for the disk or for a CPU.
	longestSlice = 2 * time.Millisecond

	// sleepCredit is how much unused time may be spent later. A sleep lasts up to that much longer than requested.
	sleepCredit = time.Millisecond
)

// compactionShare returns how many CPUs all compactions together may use. The budget follows the recent client load
// r, so that compactions do not starve requests. layers is the number of sublevels in level 0.
func compactionShare(r rates, processors, layers int) cpuShare {
	all := cpuShare(processors)
	share := mostShare * all
	switch r.activity() {
	case readingMemory:
		share = memoryReadShare * all
	case busy:
		needed := busyShare + furtherShare*(all-1)
		if r.fileReads > busyFileReads {
			needed += fileReadShare
		}
		share = min(share, needed)
	case idle:
	}
	// The budget rises linearly to all CPUs between urgentLayers and criticalLayers, whatever the load.
	urgency := min(max(cpuShare(layers-urgentLayers)/(criticalLayers-urgentLayers), 0), 1)
	return share + urgency*(all-share)
}

// budget makes compactions sleep so that together they stay within compactionShare.
type budget struct {
	pace      *pace
	layers    atomic.Int32 // of level 0, after the last flush or compaction
	unlimited atomic.Bool

	mu        sync.Mutex
	share     cpuShare  // at the last charge
	paidUntil time.Time // when the work so far fits into the budget
}

// admits reports whether the CPU budget is large enough for another compaction, given the number that are running.
// The first one is always admitted. The caller may hold Pebble's locks.
func (b *budget) admits(running int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.share >= compactionsShare*cpuShare(running)
}

// charge throttles a compaction: it accounts for a slice of work that has just ended, and sleeps until the CPU budget
// covers that work. If no sleep is due, it still yields the CPU to requests.
func (b *budget) charge(work time.Duration) {
	if wait := b.book(min(work, longestSlice)); wait > 0 {
		<-clock.After(wait)
		return
	}
	runtime.Gosched()
}

// book charges a compaction's slice of work to the CPU budget that all compactions share, and returns how long the
// compaction must sleep to stay within the budget. Like a token bucket, it advances paidUntil by work divided by the
// allowed CPU share.
func (b *budget) book(work time.Duration) time.Duration {
	if b.unlimited.Load() {
		return 0
	}
	share := compactionShare(b.pace.rates(), runtime.GOMAXPROCS(0), int(b.layers.Load()))
	b.mu.Lock()
	defer b.mu.Unlock()
	now := clock.Wall()
	// Unused budget expires, except for sleepCredit. Otherwise compactions could run unthrottled after an idle time.
	if earliest := now.Add(-work - sleepCredit); b.paidUntil.Before(earliest) {
		b.paidUntil = earliest
	}
	b.share, b.paidUntil = share, b.paidUntil.Add(time.Duration(cpuShare(work)/share))
	return b.paidUntil.Sub(now)
}

// budgetedPolicy is a Bloom filter policy that charges compactions to the CPU budget. It is used for the levels below
// 0, which only compactions write. The filter writer is the only code of ours that Pebble calls for each key.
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

// AddKey implements pebble.FilterWriter. Pebble calls it for each key that a compaction writes, so it serves as the
// hook that throttles compactions: it measures the time worked and charges it to the CPU budget, which may sleep.
// Reading the clock for every key would cost too much.
func (w *budgetedWriter) AddKey(key []byte) {
	if w.keys++; w.keys%clockKeys == 0 {
		if work := clock.Wall().Sub(w.began); work >= shortestSlice {
			w.budget.charge(work)
			w.began = clock.Wall() // the sleep does not count as work
		}
	}
	w.FilterWriter.AddKey(key)
}
