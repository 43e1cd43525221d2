package semaphore

import (
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// pollInterval is how often a waiting caller checks whether it still needs a token.
const pollInterval = 50 * time.Millisecond

// Semaphore holds the tokens that are in use. Its capacity is their limit.
type Semaphore chan struct{}

// Acquire waits for a token and reports whether it got one. While it waits it polls goOn, the caller's check for
// cancellation, and gives up without a token once goOn returns false. The first attempt is separate, so that an
// uncontended call creates no timer.
func (s Semaphore) Acquire(goOn func() bool) bool {
	select {
	case s <- struct{}{}:
		return true
	default:
	}
	for {
		select {
		case s <- struct{}{}:
			return true
		case <-clock.After(pollInterval):
		}
		if !goOn() {
			return false
		}
	}
}

// Release returns a token.
func (s Semaphore) Release() { <-s }
