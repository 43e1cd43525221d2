package spool

import (
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// maxCongestion is how long expected spills that do not change hold commands back. A connection may itself wait for a
// command before it spills, as in a transaction with CONFIG SET.
const maxCongestion = time.Second

// expectedSpills is the memory of the replies that connections are about to spill.
type expectedSpills struct {
	bytes   atomic.Int64
	changed atomic.Int64 // by [clock.Monotonic]
}

// Congested reports whether replies are built faster than they move to the spool. Commands should wait then.
func (s *Spool) Congested() bool {
	return s.expected.bytes.Load() > int64(s.cfg.MemoryBytes) &&
		clock.Monotonic()-time.Duration(s.expected.changed.Load()) < maxCongestion
}

// Expect sets the memory of the replies that the connection is about to spill.
func (o *Outbox) Expect(bytes int) {
	s, more := o.Spool, int64(bytes-o.expected)
	if more == 0 || s == nil {
		return
	}
	o.expected = bytes
	s.expected.changed.Store(int64(clock.Monotonic()))
	if now, limit := s.expected.bytes.Add(more), int64(s.cfg.MemoryBytes); now <= limit && now-more > limit {
		s.cfg.Relieved()
	}
}
