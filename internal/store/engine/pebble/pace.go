package pebble

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// throttleKeys is the number of keys that a goroutine writes to a table between two pauses: about a fifth of a
	// millisecond of work.
	throttleKeys = 256

	// throttleSleep is the usual length of a pause. Yielding is not enough: while some goroutine can run, Go's
	// scheduler polls the network only every ten milliseconds, and a write would wait for that on each node that it
	// passes.
	throttleSleep = time.Millisecond

	// memoryReadSleep replaces throttleSleep while clients mostly read from memory. Writing tables then takes about a
	// twentieth of a CPU from those clients.
	memoryReadSleep = 8 * time.Millisecond

	// measurePeriod is for how long commits and reads are counted to choose the pace.
	measurePeriod = 100 * time.Millisecond

	// busyBytes is the number of committed bytes per second above which the engine counts as busy. Even with pauses
	// of memoryReadSleep, flushes keep up with ten times this rate.
	busyBytes = 512 << 10

	// busyFileReads is the number of reads of Pebble per second above which the engine counts as busy. At a higher
	// rate, reads lose more time to a deep level 0 than to the compactions that remove it.
	busyFileReads = 1000

	// idleReads is how many reads a period with few commits must have for background work to slow down in their
	// favor. With fewer, the engine is idle: only one pause in idleSleepEvery sleeps, so that the work ends before
	// readers arrive.
	idleReads, idleSleepEvery = 50, 8

	// idleCommits is how many commits per second an idle engine may have. The byte rate alone would mislead: writers
	// that are slowed down by background work commit few bytes.
	idleCommits = 30
)

// pace throttles background work, mainly the writing of level 0 tables, so that it leaves CPU time to client
// requests. Throttling is off while a caller waits for a flush, and while a busy engine has a flush backlog.
// Compactions into lower levels have a [budget] instead.
type pace struct {
	waiters    atomic.Int32 // callers that have turned throttling off with [pace.unthrottle]
	backlog    atomic.Bool  // flushes or compactions do not keep up with commits; set by updatePacing
	usage      usage
	periods    periods[rates]
	idlePauses atomic.Uint32 // calls of [pace.pause] while the engine is idle
	// sleepMu serializes the sleeps of memoryReadSleep, so that several background goroutines together use no more CPU
	// time than one.
	sleepMu sync.Mutex
}

// activity is the kind of load that clients have recently put on an engine.
type activity uint8

const (
	busy          activity = iota // many commits, or many reads of Pebble
	readingMemory                 // few of those, and many reads from memory or the map of tables
	idle                          // few of all
)

// activity classifies the load of a period, which decides how much flushes and compactions are throttled. Many small
// commits count as busy too, because writers that background work has slowed down commit few bytes.
func (r rates) activity() activity {
	switch {
	case r.committed > busyBytes || r.fileReads > busyFileReads:
		return busy
	case r.manyReads:
		return readingMemory
	case r.commits > idleCommits:
		return busy
	}
	return idle
}

// rates returns the engine's load in the last completed measurePeriod.
func (p *pace) rates() rates {
	return p.periods.conclude(&p.usage, measurePeriod, func(r rates) rates {
		r.manyReads = p.usage.reads.Swap(0) >= idleReads
		return r
	})
}

// activity returns the kind of load in the last completed measurePeriod.
func (p *pace) activity() activity { return p.rates().activity() }

// unthrottle turns throttling off until done is called. It is for callers that block on background work, such as Flush.
func (p *pace) unthrottle() (done func()) {
	p.waiters.Add(1)
	return func() { p.waiters.Add(-1) }
}

// pause throttles background work, such as a memtable flush, so that client requests get CPU time. The background
// goroutine calls it after each small slice of work. Depending on the recent load, it only yields the CPU, sleeps
// briefly, or sleeps long. A sleep, unlike a yield, lets Go's scheduler poll the network for new requests.
func (p *pace) pause() {
	switch now := p.activity(); {
	case p.waiters.Load() > 0, now == busy && p.backlog.Load(), now == idle && p.idlePauses.Add(1)%idleSleepEvery != 0:
		// Sleeping would delay a caller that waits for a flush, or let a flush backlog grow until commits stall. An
		// idle engine has no requests to protect, so it sleeps only occasionally, to notice new ones.
		runtime.Gosched()
	case now == readingMemory:
		// Clients mostly read from memory: they gain nothing from the work, and there is little to flush. The lock is
		// held during the sleep, so that several background goroutines together use no more CPU time than one.
		p.sleepMu.Lock()
		defer p.sleepMu.Unlock()
		<-clock.After(memoryReadSleep)
	default:
		<-clock.After(throttleSleep)
	}
}

// throttle pauses a goroutine after every throttleKeys keys.
type throttle struct {
	pace *pace
	keys int
}

func (t *throttle) countKey() {
	if t.keys++; t.keys%throttleKeys != 0 {
		return
	}
	t.pace.pause()
}

// throttledPolicy is a Bloom filter policy that produces the same filters as the wrapped one, and throttles the
// writers of level 0 tables. The filter writer serves as the hook because it is the only code of ours that Pebble
// calls for each key of a file.
type throttledPolicy struct {
	pebble.FilterPolicy
	pace *pace
}

// NewWriter implements pebble.FilterPolicy.
func (p throttledPolicy) NewWriter(kind pebble.FilterType) pebble.FilterWriter {
	return &throttledWriter{FilterWriter: p.FilterPolicy.NewWriter(kind), throttle: throttle{pace: p.pace}}
}

type throttledWriter struct {
	pebble.FilterWriter
	throttle throttle
}

// AddKey implements pebble.FilterWriter.
func (w *throttledWriter) AddKey(key []byte) {
	w.throttle.countKey()
	w.FilterWriter.AddKey(key)
}
