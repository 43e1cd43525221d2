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

	// quietRest replaces throttleRest while few commits come. What is left of a load then takes a tenth of a processor
	// at most from those who read.
	quietRest = 3 * time.Millisecond

	// quietBytes is how much may be committed in a period of measurePeriod that counts as quiet. The work keeps up with
	// ten times as much, rests included.
	quietBytes, measurePeriod = 128 << 10, 100 * time.Millisecond

	// idleReads is how many reads a quiet period must have for the work to slow down for them. With fewer, it leaves
	// out all rests but one in idleTurns, and is done before readers come.
	idleReads, idleTurns = 50, 8
)

// pace decides whether writing, flushing and compacting tables pauses for other goroutines. It does, unless somebody
// waits for the result or the work falls behind while commits come.
type pace struct {
	waiters atomic.Int32 // callers of hurry that have not called done
	behind  atomic.Bool  // set by choosePace
	usage   usage
	turns   atomic.Uint32 // calls of rest while the engine is idle
	// resting makes quiet rests follow each other, so that several compactions together take no more than one.
	resting sync.Mutex
}

// activity is how much an engine was used lately.
type activity uint8

const (
	busy  activity = iota // many commits came
	quiet                 // few commits, and many reads
	idle                  // few of both
)

// usage measures how much is committed and read.
type usage struct {
	committed atomic.Int64 // bytes of all commits
	reads     atomic.Int64 // in the current period, up to idleReads

	mu sync.Mutex // guards the fields below
	// began is when the current period began, and before what committed was then. last is that of the period before.
	began  time.Time
	before int64
	last   activity
}

// countRead counts a read. Once there are enough, readers no longer write to memory that they share.
func (u *usage) countRead() {
	if u.reads.Load() < idleReads {
		u.reads.Add(1)
	}
}

// activity returns how much the engine was used lately.
func (u *usage) activity() activity {
	u.mu.Lock()
	defer u.mu.Unlock()
	now, committed := clock.Wall(), u.committed.Load()
	if length := now.Sub(u.began); length >= measurePeriod {
		switch reads := u.reads.Swap(0); {
		case u.began.IsZero() || (committed-u.before)/int64(length/measurePeriod) > quietBytes:
			u.last = busy
		case reads >= idleReads:
			u.last = quiet
		default:
			u.last = idle
		}
		u.began, u.before = now, committed
	}
	return u.last
}

// hurry stops the pauses until done is called.
func (p *pace) hurry() (done func()) {
	p.waiters.Add(1)
	return func() { p.waiters.Add(-1) }
}

// rest pauses the caller, unless somebody waits or the work falls behind.
func (p *pace) rest() {
	switch now := p.usage.activity(); {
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

// throttledPolicy is a filter policy with the same filters as the wrapped one, which throttles flushes and compactions.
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
