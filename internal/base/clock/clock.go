package clock

import (
	"context"
	"time"
)

// start is the zero of Monotonic.
var start = time.Now()

// Monotonic returns the time since the process started. It never goes back. It stops while the machine is suspended.
func Monotonic() time.Duration { return time.Since(start) }

// Wall returns the time of the wall clock, which can jump.
func Wall() time.Time { return time.Now() }

// Since returns the time since a result of Wall. It reads one clock, whereas Wall reads two.
func Since(t time.Time) time.Duration { return time.Since(t) }

// NewTicker returns a ticker of the real clock.
func NewTicker(d time.Duration) *time.Ticker { return time.NewTicker(d) }

// NewTimer returns a timer of the real clock.
func NewTimer(d time.Duration) *time.Timer { return time.NewTimer(d) }

// AfterFunc is [time.AfterFunc].
func AfterFunc(d time.Duration, f func()) *time.Timer { return time.AfterFunc(d, f) }

// After returns a channel that receives once d has passed.
func After(d time.Duration) <-chan time.Time { return time.After(d) }

// Sleep waits for d. If ctx ends first, it returns the cause.
func Sleep(ctx context.Context, d time.Duration) error {
	if !SleepUnless(ctx.Done(), d) {
		return context.Cause(ctx)
	}
	return nil
}

// SleepUnless waits for d. It returns false if stop is ready first.
func SleepUnless(stop <-chan struct{}, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-stop:
		return false
	}
}

// Poll calls done at once and then after each interval, until it returns true. If ctx ends first, Poll returns false.
func Poll(ctx context.Context, interval time.Duration, done func() bool) bool {
	for !done() {
		if Sleep(ctx, interval) != nil {
			return false
		}
	}
	return true
}
