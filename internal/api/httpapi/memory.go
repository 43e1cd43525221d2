package httpapi

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
)

var errNoMemory = &katakv.Error{
	Code: katakv.CodeTryAgain, Message: "this node is busy with large values: try again later, or ask another node",
}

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

// grow waits until the share is large enough for this many bytes. It returns false, and the share keeps its chunks,
// when the budget's wait is over or ctx ends.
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
