package failover

import (
	"sync"
	"time"
)

// Pulse records when writes of one group succeed. The zero value is ready to use.
type Pulse struct {
	mu struct {
		sync.Mutex
		last    time.Time
		longest time.Duration
		ended   time.Time // when the longest gap ended
	}
}

// Beat records a successful write at now. It keeps the longest gap between two successes, which measures the write
// outage of the group.
func (p *Pulse) Beat(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.last.IsZero() {
		if gap := now.Sub(p.mu.last); gap > p.mu.longest {
			p.mu.longest, p.mu.ended = gap, now
		}
	}
	p.mu.last = now
}

// Longest returns the same gap as Take, and when it ended. It does not reset the gap.
func (p *Pulse) Longest() (gap time.Duration, ended time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.longest, p.mu.ended
}

// Take returns the longest time between two successes since the last call, even if the first of the two was before that
// call.
func (p *Pulse) Take() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	longest := p.mu.longest
	p.mu.longest = 0
	return longest
}
