package doze

import (
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// Interval is the shortest period of a timer while its gate is dozing.
const Interval = 500 * time.Millisecond

// Gate records whether a process is dozing: it is idle, and its periodic work runs less often to save CPU. The zero
// value is awake, and a nil Gate is always awake.
type Gate struct {
	// ended is closed when the dozing ends; nil: the process is awake.
	ended atomic.Pointer[chan struct{}]
}

// Set switches dozing on or off. While an idle process dozes, its periodic work runs less often. Switching it off
// closes the channel that [Gate.Delay] has handed out, which wakes the waiting work at once. Set does not block, and
// must not be called concurrently.
func (g *Gate) Set(dozing bool) {
	switch ended := g.ended.Load(); {
	case dozing && ended == nil:
		g.ended.Store(new(make(chan struct{})))
	case !dozing && ended != nil:
		g.ended.Store(nil)
		close(*ended)
	}
}

// Dozing reports whether the process is dozing.
func (g *Gate) Dozing() bool { return g != nil && g.ended.Load() != nil }

// Delay returns how long periodic work waits for its next run, and a channel that is closed if the wait must end early.
// While the process is awake, these are the period and nil. While it is idle (dozing), the period is rounded to a
// multiple of [Interval], and the wait ends at a multiple of that on the monotonic clock. All timers then fire
// together, and the process wakes rarely.
func (g *Gate) Delay(period time.Duration) (time.Duration, <-chan struct{}) {
	if g == nil {
		return period, nil
	}
	ended := g.ended.Load()
	if ended == nil {
		return period, nil
	}
	stretched := max(period.Round(Interval), Interval)
	delay := stretched - clock.Monotonic()%stretched
	// Only a period that was stretched to Interval needs to be cut short when the dozing ends.
	if period >= Interval {
		return delay, nil
	}
	return delay, *ended
}

// Sleep waits for the next run of periodic work: for period, or for the delay of [Gate.Delay] while the process is idle
// (dozing). If period is below Interval, that wait ends early when the process becomes active. Sleep returns false if
// stop is closed first.
func (g *Gate) Sleep(stop <-chan struct{}, period time.Duration) bool {
	delay, roused := g.Delay(period)
	select {
	case <-stop:
		return false
	case <-roused:
	case <-clock.After(delay):
	}
	return true
}

// Ticker is a ticker that slows down while its gate is dozing.
type Ticker struct {
	gate      *Gate
	period    time.Duration
	ticker    *time.Ticker
	stretched bool
}

// NewTicker returns a ticker with a period.
func (g *Gate) NewTicker(period time.Duration) *Ticker {
	return &Ticker{gate: g, period: period, ticker: clock.NewTicker(period)}
}

// Next returns the channel of the next tick. Call it for each wait: while the process is idle (dozing), it moves the
// tick to the next shared wake-up, and the first call afterwards restores the normal period. After the dozing has
// ended, a tick that is already awaited may still be one Interval away.
func (t *Ticker) Next() <-chan time.Time {
	if dozing := t.gate.Dozing(); dozing || t.stretched {
		delay, _ := t.gate.Delay(t.period)
		t.ticker.Reset(delay)
		t.stretched = dozing
	}
	return t.ticker.C
}

// Stop ends the ticks.
func (t *Ticker) Stop() { t.ticker.Stop() }
