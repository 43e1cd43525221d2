package bgsave

import (
	"sync"
	"time"
)

const (
	// yieldShare is how many times as long as it has worked a snapshot pauses for busy clients. It competes with them
	// for the CPUs and the disk.
	yieldShare = 4
	// yieldPerOperation limits the pause if clients do little.
	yieldPerOperation = 200 * time.Microsecond
	// maxYield limits the pause after a step that has mostly waited.
	maxYield = 250 * time.Millisecond
)

// Pace slows a snapshot down while clients are busy. The zero value is ready, and any goroutine may use it.
type Pace struct {
	mu sync.Mutex
	// resumed is the monotonic time at which the last pause ends; zero before the first step.
	resumed    time.Duration
	operations uint64
}

// Pause returns how long to wait after a step of the snapshot. operations is a count of all clients' operations.
func (p *Pace) Pause(now time.Duration, operations uint64) (pause time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.resumed != 0 {
		worked := max(now-p.resumed, 0)
		pause = min(yieldShare*worked, time.Duration(operations-p.operations)*yieldPerOperation, maxYield)
	}
	p.resumed, p.operations = now+pause, operations
	return pause
}
