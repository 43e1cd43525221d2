package doze

import (
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// Beat is the time between the shared wake-ups of a process that is awake.
	Beat = 100 * time.Millisecond
	// Interval is the shortest period of a timer while its gate is dozing.
	Interval = 5 * Beat
)

// Gate records whether a process is dozing: it is idle, and its periodic work runs less often to save CPU. The zero
// value is awake, and a nil Gate is always awake and aligns no timers.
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
// While the process is awake, these are the period and nil, but a multiple of [Beat] counts from the last beat. While
// it is idle (dozing), the period is rounded to a multiple of [Interval], and the wait ends at a multiple of that on
// the monotonic clock. All timers then fire together, and the process wakes rarely.
func (g *Gate) Delay(period time.Duration) (time.Duration, <-chan struct{}) {
	if g == nil {
		return period, nil
	}
	ended := g.ended.Load()
	if ended == nil {
		if period > 0 && period%Beat == 0 {
			period += untilMultiple(0, Beat) - Beat
		}
		return period, nil
	}
	stretched := max(period.Round(Interval), Interval)
	delay := untilMultiple(0, stretched)
	// Only a period that was stretched to Interval needs to be cut short when the dozing ends.
	if period >= Interval {
		return delay, nil
	}
	return delay, *ended
}

// untilMultiple returns the time until the monotonic clock next shows origin plus a multiple of period.
func untilMultiple(origin, period time.Duration) time.Duration {
	return period - ((clock.Monotonic()-origin)%period+period)%period // a virtual clock may be negative
}

// Sleep waits for the next run of periodic work, for the delay of [Gate.Delay]. If period is below Interval, the wait
// ends early when the dozing ends. Sleep returns false if stop is closed first.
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

// Ticker ticks at the multiples of its period on the monotonic clock, and slows down while its gate is dozing.
type Ticker struct {
	gate   *Gate
	period time.Duration
	origin time.Duration // zero, except without a gate
	timer  *time.Timer
	due    time.Duration // of the timer, by the monotonic clock
}

// NewTicker returns a ticker with a period. The first tick may come sooner.
func (g *Gate) NewTicker(period time.Duration) *Ticker {
	t := &Ticker{gate: g, period: period, timer: clock.NewTimer(period), due: clock.Monotonic() + period}
	if g == nil {
		t.origin = t.due
	}
	return t
}

// Next returns the channel of the next tick. Call it for each wait. After the dozing has ended, a tick that is already
// awaited may still be one Interval away.
func (t *Ticker) Next() <-chan time.Time {
	delay := untilMultiple(t.origin, t.period)
	if t.gate.Dozing() {
		delay, _ = t.gate.Delay(t.period)
	}
	if now := clock.Monotonic(); t.timer.Stop() && now >= t.due {
		delay = 0 // the caller has not received the last tick yet
	} else {
		t.due = now + delay
	}
	t.timer.Reset(delay)
	return t.timer.C
}

// Stop ends the ticks, until the next call of Next.
func (t *Ticker) Stop() { t.timer.Stop() }
