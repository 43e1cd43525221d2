package group

import (
	"errors"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// ErrStopping is the error for work that a stopping group has refused or interrupted.
var ErrStopping = errors.New("the node is stopping")

// Group runs goroutines and waits for them. Create it with New.
type Group struct {
	stopped chan struct{}

	wg sync.WaitGroup
	mu struct {
		sync.Mutex
		stopping bool
	}
}

// New returns a group without goroutines.
func New() *Group { return &Group{stopped: make(chan struct{})} }

// Start runs f in a new goroutine. f should end when the channel of Stopped is closed. If the group is already
// stopping, Start does nothing and returns false.
func (g *Group) Start(f func()) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.stopping {
		return false
	}
	g.wg.Go(f)
	return true
}

// After runs f in a new goroutine after a delay, unless the group stops first.
func (g *Group) After(delay time.Duration, f func()) {
	g.Start(func() {
		if clock.SleepUnless(g.stopped, delay) {
			f()
		}
	})
}

// Stopped returns a channel that is closed when the goroutines should end.
func (g *Group) Stopped() <-chan struct{} { return g.stopped }

// Signal asks all goroutines to end, by closing the channel of Stopped, and keeps new ones from starting. It does not
// wait for them. It may be called repeatedly.
func (g *Group) Signal() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.mu.stopping {
		g.mu.stopping = true
		close(g.stopped)
	}
}

// Wait returns once all goroutines have ended. Call Signal first, or new goroutines may start meanwhile.
func (g *Group) Wait() { g.wg.Wait() }

// Stop calls Signal and Wait. It may be called repeatedly.
func (g *Group) Stop() {
	g.Signal()
	g.Wait()
}
