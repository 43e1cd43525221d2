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

// startMonitor answers MONITOR, after which the connection receives a line for each command that clients run. As in
// Redis, it is rejected inside a transaction, and a repeated MONITOR has no reply.
func (c *Client) startMonitor(r *control.Request) {
	switch {
	case r.InExec:
		r.Fail("MONITOR isn't allowed for DENY BLOCKING client")
		return
	case c.monitor.Load() != nil:
		return
	}
	m := &monitor{out: c.ensureSubscriber()}
	// The reply OK must precede the first line.
	c.Hold()
	var err error
	if m.stop, err = c.port.Activity.Monitor(c.port.Context, c.port.Scope, m); err != nil {
		r.Fail(err.Error())
		return
	}
	c.monitor.Store(m)
	r.OK()
}

// stopMonitor ends MONITOR on the connection, if it is on. Other goroutines may still be delivering events, so it first
// marks the monitor as ended under the queue's lock: no line is queued after that.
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

// Show queues a MONITOR line for each command event that the connection's user may see. Permissions may have changed
// since MONITOR began, so they are checked on every call. If the user was deleted or may no longer run MONITOR, Show
// closes the connection.
func (m *monitor) Show(events []activity.Event) {
	s := m.out
	defer s.port.Budget.enforce()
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

// Overflow is called when MONITOR events from another node were lost, because this monitor lags too far behind. It
// closes the connection, so that the client does not mistake the output for complete.
func (m *monitor) Overflow() {
	s := m.out
	s.mu.Lock()
	defer s.mu.Unlock()
	if !m.ended {
		s.closeForLocked(errLaggingMonitor)
	}
}
