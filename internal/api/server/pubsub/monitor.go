package pubsub

import (
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/node/activity"
)

// monitor queues the lines of MONITOR for a connection. It implements [activity.Sink].
type monitor struct {
	out  *subscriber
	stop func()
	// ended is guarded by out.mu. It drops lines that were on their way when the monitor stopped.
	ended bool
}

// startMonitor is MONITOR. As in Redis, a repeated MONITOR has no reply.
func (c *Client) startMonitor(r *control.Request) {
	switch {
	case r.InExec:
		r.Fail("MONITOR isn't allowed for DENY BLOCKING client")
		return
	case c.monitor.Load() != nil:
		return
	}
	m := &monitor{out: c.ensureSubscriber()}
	c.Hold()
	var err error
	if m.stop, err = c.port.Activity.Monitor(c.port.Context, c.port.Scope, m); err != nil {
		r.Fail(err.Error())
		return
	}
	c.monitor.Store(m)
	r.OK()
}

func (c *Client) stopMonitor() {
	m := c.monitor.Swap(nil)
	if m == nil {
		return
	}
	m.out.mu.Lock()
	m.ended = true
	m.out.mu.Unlock()
	m.stop()
}

// Show queues the events that the user may see. It closes the connection if the user has lost the permission.
func (m *monitor) Show(events []activity.Event) {
	s := m.out
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.ended || !s.refreshUserLocked() {
		return
	}
	if s.user == nil || !s.user.HasFullAccess() && !s.user.MayRun("monitor") {
		s.closeLocked()
	}
	for i := 0; i < len(events) && !s.closed; i++ {
		if events[i].Subject.VisibleTo(s.user) {
			s.pushLocked(events[i].Line)
		}
	}
}

// Overflow closes the connection, so that the client does not take the output for complete.
func (m *monitor) Overflow() {
	s := m.out
	s.mu.Lock()
	defer s.mu.Unlock()
	if !m.ended && !s.closed {
		s.port.Logger.Warn("closed a monitor that lags too far behind another node",
			"client", s.net.RemoteAddr().String())
		s.closeLocked()
	}
}
