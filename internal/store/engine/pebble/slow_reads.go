package pebble

import (
	"sync/atomic"
	"time"
)

const (
	// A read from the page cache takes about a microsecond, and one from a fast SSD at least thirty. slowReadTime lies
	// between them. copyTimePerByte is added for large reads, and covers the page faults of a new buffer.
	slowReadTime, copyTimePerByte = 15 * time.Microsecond, time.Nanosecond

	// On a busy machine, about one read from memory in a thousand is slow too, because its thread is preempted. So slow
	// reads count only if they are frequent: each adds slowReadScore, and each fast one takes 1. Those count that find
	// the score at trustedScore or above. maxScore bounds for how many fast reads that lasts.
	slowReadScore, trustedScore, maxScore = 64, 2 * slowReadScore, 8 * slowReadScore
)

// slowReads infers from their durations which reads have waited for the disk. It is for file systems that cannot tell.
//
// Goroutines use it without a lock, so the score may be off by a few reads.
type slowReads struct{ score atomic.Int64 }

// observe takes the size and duration of a read, and reports whether it has waited for the disk.
func (s *slowReads) observe(bytes int, took time.Duration) (waited bool) {
	score := s.score.Load()
	isSlow := took > slowReadTime+time.Duration(bytes)*copyTimePerByte
	switch {
	case isSlow && score < maxScore:
		s.score.Add(slowReadScore)
	case !isSlow && score > 0: // reads from memory usually write nothing, which avoids contention between CPUs
		s.score.Add(-1)
	}
	return isSlow && score >= trustedScore
}
