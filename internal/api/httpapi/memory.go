package httpapi

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
)

var errNoMemory = katakv.Exhaustedf("this node is busy with large values: try again later, or ask another node")

// memoryBudget bounds the memory for values of all requests together. It is counted in chunks of chunkBytes.
type memoryBudget struct {
	chunks chan struct{} // holds one element for each chunk in use
	wait   time.Duration
}

func newMemoryBudget(bytes int, wait time.Duration) memoryBudget {
	return memoryBudget{chunks: make(chan struct{}, bytes/chunkBytes), wait: wait}
}

// share is the part of the budget that one request uses.
type share struct {
	memory *memoryBudget
	chunks int
}

// grow enlarges a request's share of the HTTP memory budget to this many bytes, and waits for capacity if necessary. It
// returns false if the wait times out or ctx ends. The share then keeps the chunks that it got, until the caller
// shrinks it.
func (s *share) grow(ctx context.Context, bytes int) bool {
	want := (bytes + chunkBytes - 1) / chunkBytes
	var timer *time.Timer
	for s.chunks < want {
		select {
		case s.memory.chunks <- struct{}{}:
			s.chunks++
			continue
		default:
		}
		// One timer bounds the wait for all chunks. It is created only if the budget is exhausted.
		if timer == nil {
			timer = clock.NewTimer(s.memory.wait)
			defer timer.Stop()
		}
		select {
		case s.memory.chunks <- struct{}{}:
			s.chunks++
		case <-timer.C:
			return false
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// shrink returns the chunks that are not needed for this many bytes.
func (s *share) shrink(bytes int) {
	for want := (bytes + chunkBytes - 1) / chunkBytes; s.chunks > want; s.chunks-- {
		<-s.memory.chunks
	}
}
