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
	// throttleKeys is after how many keys a goroutine that writes tables lets others run: about a fifth of a
	// millisecond.
	throttleKeys = 256

	// throttleRest is how long it sleeps then. Yielding is not enough: while some goroutine can run, Go's scheduler
	// polls the network only every ten milliseconds, and a write would wait for that on each node that it passes.
	throttleRest = time.Millisecond

	// quietRest replaces throttleRest while few commits come. Writing tables then takes about a twentieth of a
	// processor from those who read.
	quietRest = 8 * time.Millisecond

	// measurePeriod is for how long commits and reads are counted to choose the pace.
	measurePeriod = 100 * time.Millisecond

	// quietBytes is how much may be committed in a second that counts as quiet. The work keeps up with ten times as
	// much, rests included.
	quietBytes = 512 << 10

	// quietFileReads is how often Pebble may be read in such a second. More of these reads lose more time to a deep
	// level 0 than to the compactions that remove it.
	quietFileReads = 1000

	// idleReads is how many reads a quiet period must have for the work to slow down for them. With fewer, it leaves
	// out all rests but one in idleTurns, and is done before readers come.
	idleReads, idleTurns = 50, 8

	// idleCommits is how many commits an idle engine may have in a second. Bytes alone do not tell: writers that are
	// slowed down by background work commit few of them.
	idleCommits = 30
)

// pace decides whether writing tables of level 0 pauses for other goroutines. It does, unless somebody waits for the
// result or the work falls behind while the engine is busy. Compactions into lower levels have a [budget] instead.
type pace struct {
	waiters atomic.Int32 // callers of hurry that have not called done
	behind  atomic.Bool  // set by choosePace
	usage   usage
	periods periods[rates]
	turns   atomic.Uint32 // calls of rest while the engine is idle
	// resting makes quiet rests follow each other, so that several goroutines together take no more than one.
	resting sync.Mutex
}

// activity is how much an engine was used lately.
type activity uint8

const (
	busy  activity = iota // many commits, or many reads of Pebble
	quiet                 // few of those, and many reads from memory
	idle                  // few of all
)

// activity classifies the rates of a period.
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

// rates returns the usage of the last period.
func (p *pace) rates() rates {
	return p.periods.conclude(&p.usage, measurePeriod, func(r rates) rates {
		r.manyReads = p.usage.reads.Swap(0) >= idleReads
		return r
	})
}

// activity returns how much the engine was used lately.
func (p *pace) activity() activity { return p.rates().activity() }

// hurry stops the pauses until done is called.
func (p *pace) hurry() (done func()) {
	p.waiters.Add(1)
	return func() { p.waiters.Add(-1) }
}

// rest pauses the caller, unless somebody waits or the work falls behind.
func (p *pace) rest() {
	switch now := p.activity(); {
	case p.waiters.Load() > 0, now == busy && p.behind.Load(), now == idle && p.turns.Add(1)%idleTurns != 0:
		runtime.Gosched()
	case now == quiet:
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

// throttledPolicy is a filter policy with the same filters as the wrapped one, which throttles writers of level 0.
// It does so in the filter writer, because that is the only code of ours that Pebble calls for each key of a file.
type throttledPolicy struct {
	pebble.FilterPolicy
	pace *pace
}

// NewWriter implements pebble.FilterPolicy.
func (p throttledPolicy) NewWriter(kind pebble.FilterType) pebble.FilterWriter {
	return &throttledWriter{FilterWriter: p.FilterPolicy.NewWriter(kind), throttle: throttle{pace: p.pace}}
}

// unthrottled returns the policy without pauses, for files that a caller waits for.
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
