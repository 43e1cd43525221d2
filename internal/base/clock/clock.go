package clock

import "time"

// start is the zero of Monotonic.
var start = time.Now()

// Monotonic returns the time since the process started. It never goes back. It stops while the machine is suspended.
func Monotonic() time.Duration { return time.Since(start) }

// Wall returns the time of the wall clock, which can jump.
func Wall() time.Time { return time.Now() }

// NewTicker returns a ticker of the real clock.
func NewTicker(d time.Duration) *time.Ticker { return time.NewTicker(d) }

// NewTimer returns a timer of the real clock.
func NewTimer(d time.Duration) *time.Timer { return time.NewTimer(d) }

// After returns a channel that receives once d has passed.
func After(d time.Duration) <-chan time.Time { return time.After(d) }
