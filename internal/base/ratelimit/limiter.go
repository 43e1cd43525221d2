package ratelimit

import "time"

// Limiter limits a rate of bytes.
type Limiter struct {
	BytesPerSecond int
	next           time.Duration // when the next chunk may go
}

// Delay reserves the time for sending n bytes, and returns how long to wait before sending them. Idle time earns no
// credit, so there are no bursts.
func (l *Limiter) Delay(now time.Duration, n int) time.Duration {
	start := max(l.next, now)
	l.next = start + time.Duration(n)*time.Second/time.Duration(l.BytesPerSecond)
	return start - now
}
