package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/store/command"
)

// errMonitorKeyspace is in Redis's words, which treats a monitor as a replica.
var errMonitorKeyspace = katakv.Errorf(katakv.CodeInvalid, "Replica can't interact with the keyspace")

// monitor queues the lines of MONITOR for a connection. It implements [activity.Sink].
type monitor struct {
	out  *subscriber
	stop func()
	// ended is guarded by out.mu. It drops lines that were on their way when the monitor stopped.
	ended bool
}

// startMonitor is MONITOR. As in Redis, a repeated MONITOR has no reply.
func (r *request) startMonitor() {
	switch {
	case r.InExec:
		r.Fail("MONITOR isn't allowed for DENY BLOCKING client")
		return
	case r.monitor != nil:
		return
	}
	m := &monitor{out: r.ensureSubscriber()}
	m.out.hold()
	var err error
	if m.stop, err = r.server.config.Activity.Monitor(r.server.ctx, r.server.scope(), m); err != nil {
		r.Fail(err.Error())
		return
	}
	r.monitor = m
	r.withInfo(func(s *connInfo) { s.monitoring = true })
	r.OK()
}

func (c *conn) stopMonitor() {
	m := c.monitor
	if m == nil {
		return
	}
	m.out.mu.Lock()
	m.ended = true
	m.out.mu.Unlock()
	m.stop()
	c.monitor = nil
	c.withInfo(func(s *connInfo) { s.monitoring = false })
}

func usesKeyspace(spec *command.Spec) bool {
	return spec.RunsOnShards() || spec.Flags.Has(command.SpecReadOnly) || spec.Flags.Has(command.SpecWrite)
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
		s.conn.server.config.Logger.Warn("closed a monitor that lags too far behind another node",
			"client", s.conn.net.RemoteAddr().String())
		s.closeLocked()
	}
}
