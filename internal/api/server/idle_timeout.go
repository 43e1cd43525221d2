package server

import (
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// idleCheckInterval is the precision of the idle timeout.
const idleCheckInterval = 500 * time.Millisecond

// idleTimeout is Redis's parameter timeout.
type idleTimeout struct {
	seconds atomic.Int64
	changed chan struct{} // buffers one signal
}

// Seconds implements [parameters.IdleTimeout].
func (t *idleTimeout) Seconds() int64 { return t.seconds.Load() }

// SetSeconds implements [parameters.IdleTimeout].
func (t *idleTimeout) SetSeconds(seconds int64) {
	t.seconds.Store(seconds)
	t.wake()
}

func (t *idleTimeout) wake() {
	select {
	case t.changed <- struct{}{}:
	default:
	}
}

// idleness is what closeIdleLoop has observed of a connection.
type idleness struct {
	lastActive int64         // a copy of clientStatus.lastActive
	since      time.Duration // by clock.Monotonic
}

// closeIdleLoop closes connections that have been idle for the timeout. It measures idleness itself, so that commands
// pay nothing for it and steps of the wall clock close nothing. Without a timeout it sleeps.
func (s *Server) closeIdleLoop() {
	var observed map[*conn]idleness
	for !s.stopping.Load() {
		timeout := time.Duration(s.idle.Seconds()) * time.Second
		if timeout == 0 {
			observed = nil
			<-s.idle.changed
			continue
		}
		observed = s.closeIdle(observed, timeout)
		clock.SleepUnless(s.idle.changed, idleCheckInterval)
	}
}

// closeIdle gracefully closes the connections that have sent nothing for the timeout. before is the result of its
// previous call. The wall-clock time lastActive is only compared for equality, and idleness is measured by the
// monotonic clock, so that a clock step closes nothing.
func (s *Server) closeIdle(before map[*conn]idleness, timeout time.Duration) map[*conn]idleness {
	now, after := clock.Monotonic(), make(map[*conn]idleness, len(before))
	for _, c := range s.connections() {
		// As in Redis, clients that wait for the server are never idle.
		if c.gate.answering.Load() || c.push.Subscribed() || c.push.Monitoring() {
			continue
		}
		seen, known := before[c]
		if active := c.status.lastActive.Load(); !known || active != seen.lastActive {
			seen = idleness{lastActive: active, since: now}
		}
		if after[c] = seen; now-seen.since >= timeout {
			c.link.dismiss()
		}
	}
	return after
}
