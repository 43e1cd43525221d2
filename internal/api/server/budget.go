package server

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// inputBudget bounds one use of memory over all connections of a port: incomplete commands, backlogs or unread replies.
// For input, a connection takes from it only if it holds more than its idle buffer, so small commands need none.
type inputBudget struct {
	total int
	// overdraft is how far total may be exceeded to end a deadlock; see breakDeadlock.
	overdraft int
	wait      time.Duration
	// exceeded is set while more than total is taken.
	exceeded atomic.Bool
	// waiters counts the connections that wait in resize.
	waiters atomic.Int32
	mu      struct {
		sync.Mutex
		free int
		// waiting is the sum of the shares of the connections that wait for more.
		waiting int
		// freed is closed, and replaced by nil, when bytes are returned while a connection waits; nil: none waits.
		freed chan struct{}
	}
}

func newInputBudget(bytes int, wait time.Duration) *inputBudget {
	b := &inputBudget{total: bytes, wait: wait}
	b.mu.free = bytes
	return b
}

// used returns how many bytes are taken.
func (b *inputBudget) used() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.total - b.mu.free
}

// resize changes a connection's share from old to want bytes, and waits for capacity if it grows. It returns false, and
// the share stays as it was, when ctx ends or the budget's wait is over.
func (b *inputBudget) resize(ctx context.Context, old, want int) bool {
	freed, ok := b.tryResize(old, want)
	if ok {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, b.wait)
	defer cancel()
	// Count this share as waiting, so that breakDeadlock can tell when every holder of memory waits for more.
	b.addWaiting(old)
	defer b.addWaiting(-old)
	b.waiters.Add(1)
	defer b.waiters.Add(-1)
	for !ok && !b.breakDeadlock(old, want) {
		select {
		case <-freed:
			freed, ok = b.tryResize(old, want)
		case <-ctx.Done():
			return false
		}
	}
	return true
}

func (b *inputBudget) addWaiting(bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.waiting += bytes
}

// breakDeadlock grows a waiting connection's share beyond the budget if all taken bytes belong to waiting connections.
// Each of them holds a part of a command then, so none would ever return bytes.
func (b *inputBudget) breakDeadlock(old, want int) (grown bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	free := b.mu.free + old - want
	if b.overdraft == 0 || old == 0 || b.mu.waiting < b.total-b.mu.free || free < -b.overdraft {
		return false
	}
	b.mu.free = free
	return true
}

// take takes bytes even if that exceeds the budget. Other connections then wait until the excess has been returned too.
func (b *inputBudget) take(bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.free -= bytes
	b.exceeded.Store(b.mu.free < 0)
}

// tryResize changes a connection's share of the memory budget from old to want bytes, without waiting. Shrinking always
// succeeds, and wakes the waiting connections. If the capacity is lacking, ok is false, and freed is closed when a
// retry may succeed.
func (b *inputBudget) tryResize(old, want int) (freed <-chan struct{}, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if grow := want - old; grow > 0 && grow > b.mu.free {
		if b.mu.freed == nil {
			b.mu.freed = make(chan struct{})
		}
		return b.mu.freed, false
	}
	b.mu.free += old - want
	if want < old {
		b.exceeded.Store(b.mu.free < 0)
	}
	if want < old && b.mu.freed != nil {
		close(b.mu.freed)
		b.mu.freed = nil
	}
	return nil, true
}
