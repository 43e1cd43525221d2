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

	// throttleRest is the usual length of a pause. Yielding is not enough: while some goroutine can run, Go's
	// scheduler polls the network only every ten milliseconds, and a write would wait for that on each node that it
	// passes.
	throttleRest = time.Millisecond

	// quietRest replaces throttleRest while clients mostly read from memory. Writing tables then takes about a
	// twentieth of a CPU from those clients.
	quietRest = 8 * time.Millisecond

	// measurePeriod is for how long commits and reads are counted to choose the pace.
	measurePeriod = 100 * time.Millisecond

	// quietBytes is the number of committed bytes per second above which the engine counts as busy. Even with pauses
	// of quietRest, flushes keep up with ten times this rate.
	quietBytes = 512 << 10

	// quietFileReads is the number of reads of Pebble per second above which the engine counts as busy. At a higher
	// rate, reads lose more time to a deep level 0 than to the compactions that remove it.
	quietFileReads = 1000

	// idleReads is how many reads a period with few commits must have for background work to slow down in their
	// favor. With fewer, the engine is idle: only one pause in idleTurns sleeps, so that the work ends before
	// readers arrive.
	idleReads, idleTurns = 50, 8

	// idleCommits is how many commits per second an idle engine may have. The byte rate alone would mislead: writers
	// that are slowed down by background work commit few bytes.
	idleCommits = 30
)

// pace throttles background work, mainly the writing of level 0 tables, so that it leaves CPU time to client
// requests. Throttling is off while a caller waits for a flush, and while a busy engine has a flush backlog.
// Compactions into lower levels have a [budget] instead.
type pace struct {
	waiters atomic.Int32 // callers that have turned throttling off with [pace.hurry]
	behind  atomic.Bool  // flushes do not keep up with commits; set by choosePace
	usage   usage
	periods periods[rates]
	turns   atomic.Uint32 // calls of [pace.rest] while the engine is idle
	// resting serializes the sleeps of quietRest, so that several background goroutines together use no more CPU
	// time than one.
	resting sync.Mutex
}

// activity is the kind of load that clients have recently put on an engine.
type activity uint8

const (
	busy  activity = iota // many commits, or many reads of Pebble
	quiet                 // few of those, and many reads from memory
	idle                  // few of all
)

// activity classifies the load of a period, which decides how much flushes and compactions are throttled. Many small
// commits count as busy too, because writers that background work has slowed down commit few bytes.
func (r rates) activity() activity {
	switch {
	case r.committed > quietBytes || r.fileReads > quietFileReads:
		return busy
	case r.manyReads:
		return quiet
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

// hurry turns throttling off until done is called. It is for callers that block on background work, such as Flush.
func (p *pace) hurry() (done func()) {
	p.waiters.Add(1)
	return func() { p.waiters.Add(-1) }
}

// rest throttles background work, such as a memtable flush, so that client requests get CPU time. The background
// goroutine calls it after each small slice of work. Depending on the recent load, it only yields the CPU, sleeps
// briefly, or sleeps long. A sleep, unlike a yield, lets Go's scheduler poll the network for new requests.
func (p *pace) rest() {
	switch now := p.activity(); {
	case p.waiters.Load() > 0, now == busy && p.behind.Load(), now == idle && p.turns.Add(1)%idleTurns != 0:
		// Sleeping would delay a caller that waits for a flush, or let a flush backlog grow until commits stall. An
		// idle engine has no requests to protect, so it sleeps only occasionally, to notice new ones.
		runtime.Gosched()
	case now == quiet:
		// Clients mostly read from memory: they gain nothing from the work, and there is little to flush. The lock is
		// held during the sleep, so that several background goroutines together use no more CPU time than one.
		p.resting.Lock()
		defer p.resting.Unlock()
		<-clock.After(quietRest)
	default:
		<-clock.After(throttleRest)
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
	t.pace.rest()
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

// unthrottled returns a copy of a filter policy that never sleeps, for writing tables that a caller waits for. The
// copy gets a pace of its own, with throttling off for good, so other writers stay throttled.
func unthrottled(policy pebble.FilterPolicy) pebble.FilterPolicy {
	if p, ok := policy.(throttledPolicy); ok {
		p.pace = &pace{}
		p.pace.hurry()
		return p
	}
	return policy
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
