package dispatch

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
)

// Pause is the effect of a CLIENT PAUSE on a node.
type Pause struct {
	// Until is by the clock of [Pauses].
	Until time.Duration
	// All is set if reads are paused too, and Cluster if all nodes are paused.
	All, Cluster bool
	// Ended is closed when CLIENT PAUSE or UNPAUSE replaces this pause.
	Ended chan struct{}
}

// Pauses holds the present pause of a node. All its client ports share it.
//
// A writer announces itself, and then looks for a pause. CLIENT PAUSE publishes the pause, and then waits for the
// announced writers. So at least one side sees the other.
type Pauses struct {
	// Now is a monotonic clock.
	Now func() time.Duration

	current atomic.Pointer[Pause]
	change  sync.Mutex
	// writes counts those that [Pauses.Admit] has let pass. A Redis connection has a flag of its own instead.
	writes atomic.Int64
}

// NewPauses returns the state of a node that is not paused.
func NewPauses() *Pauses { return &Pauses{Now: clock.Monotonic} }

// Begin starts a pause. As in Redis, the longer time and the stricter kind count if there is one already.
func (p *Pauses) Begin(length time.Duration, all, cluster bool) {
	p.change.Lock()
	defer p.change.Unlock()
	next := &Pause{Until: p.Now() + length, All: all, Cluster: cluster, Ended: make(chan struct{})}
	if was := p.Current(); was != nil {
		next.Until, next.All, next.Cluster = max(next.Until, was.Until), all || was.All, cluster || was.Cluster
	}
	p.replaceLocked(next)
}

// End ends the pause, if there is one.
func (p *Pauses) End() {
	p.change.Lock()
	defer p.change.Unlock()
	p.replaceLocked(nil)
}

func (p *Pauses) replaceLocked(next *Pause) {
	was := p.current.Swap(next)
	if was != nil {
		close(was.Ended)
	}
}

// Current returns the pause that is in effect, or nil. Without one it does not read the clock.
func (p *Pauses) Current() *Pause {
	for {
		current := p.current.Load()
		if current == nil || p.Now() < current.Until {
			return current
		}
		p.current.CompareAndSwap(current, nil) // it has expired, but a new one may have begun meanwhile
	}
}

// Active reports whether a pause is in effect.
func (p *Pauses) Active() bool { return p.Current() != nil }

// Holds reports whether a pause, which may be nil, holds back a read or a write.
func (p *Pause) Holds(writes bool) bool { return p != nil && (p.All || writes) }

var errEndedInPause = katakv.Errorf(katakv.CodeTryAgain,
	"the request was canceled while CLIENT PAUSE held it back, and was not executed: retry after the pause")

// Admit waits until no pause holds back an HTTP request, and reports whether it had to wait. It fails if ctx ends or
// stop is closed first. Otherwise the caller must call [Pauses.Finish] once the request has its result.
func (p *Pauses) Admit(ctx context.Context, stop <-chan struct{}, writes bool) (waited bool, err *katakv.Error) {
	for {
		if writes {
			p.writes.Add(1)
		}
		current := p.Current()
		if !current.Holds(writes) {
			return waited, nil
		}
		p.Finish(writes)
		waited = true
		select {
		case <-clock.After(current.Until - p.Now()):
		case <-current.Ended:
		case <-stop:
			return waited, errEndedInPause
		case <-ctx.Done():
			return waited, errEndedInPause
		}
	}
}

// Finish ends a request that [Pauses.Admit] has let pass.
func (p *Pauses) Finish(writes bool) {
	if writes {
		p.writes.Add(-1)
	}
}

// HasWrites reports whether a write that [Pauses.Admit] has let pass is still running.
func (p *Pauses) HasWrites() bool { return p.writes.Load() > 0 }
