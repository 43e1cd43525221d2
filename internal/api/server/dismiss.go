package server

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// Dismissal closes a connection between commands, so that its client reconnects elsewhere. A command that was executed
// gets its reply, and so a command without a reply can be sent again.
//
// A client that sends a command just as the connection closes still sees an error. To make that rare, a busy connection
// is closed together with a reply, when its client is waiting. Only one that stays silent is closed while idle.

const (
	// dismissGrace is how long a dismissed connection may take to send one more command, or to finish its transaction.
	dismissGrace = 100 * time.Millisecond

	// suspendTimeout bounds how long Suspend waits for running commands, and suspendPoll is how often it checks.
	suspendTimeout = 300 * time.Millisecond
	suspendPoll    = time.Millisecond
)

// Disconnect closes every open connection at once, as the death of the node would. It is for a node that cannot finish
// running commands: clients handle a lost connection, whereas an error reply ends some of them, such as Celery.
func (s *Server) Disconnect() {
	for _, c := range s.connections() {
		go c.link.kill() // it may wait for the socket's callback, or to send a TLS alert
	}
}

// Dismiss closes every open connection between commands, and waits up to StopGrace for that. New connections are served
// as usual. It makes clients look for another node when this one is drained or is no longer the Sentinel master.
func (s *Server) Dismiss() {
	s.dismissAll()
	for start := clock.Monotonic(); clock.Monotonic()-start < s.config.StopGrace && s.ctx.Err() == nil; {
		if !slices.ContainsFunc(s.connections(), func(c *conn) bool { return c.link.dismissed() }) {
			return
		}
		clock.SleepUnless(s.ctx.Done(), dismissGrace)
	}
}

// dismissAll closes every open connection between commands. It does not wait for that.
func (s *Server) dismissAll() {
	for _, c := range s.connections() {
		c.link.dismiss()
	}
}

// dismissal is the part of a connection that says whether it is dismissed. Any goroutine may use it.
type dismissal struct {
	// closeAt is the end of the grace period; nil: the connection is not dismissed.
	closeAt atomic.Pointer[time.Time]
}

func (l *link) dismiss() {
	until := deadline(dismissGrace)
	if l.closeAt.CompareAndSwap(nil, &until) {
		l.net.wake()
	}
}

func (d *dismissal) dismissed() bool { return d.closeAt.Load() != nil }

// overdue reports whether the grace period of a dismissed connection is over.
func (d *dismissal) overdue() bool {
	until := d.closeAt.Load()
	return until != nil && !clock.Wall().Before(*until)
}

// outOfTime reports whether a dismissed connection must drop the rest of a long pipeline, so that the replies to what
// it has executed are sent before Stop closes the socket.
func (d *dismissal) outOfTime(stopGrace time.Duration) bool {
	until := d.closeAt.Load()
	return until != nil && clock.Wall().Sub(*until) > stopGrace/2
}

// Suspend holds back new commands, except reads, and waits briefly until the running ones are answered. Commands
// of clients that disconnect before resume is called are never executed. Calls must not overlap. A Sentinel master uses
// it before a graceful shutdown, because some clients repeat unanswered writes after +switch-master.
func (s *Server) Suspend() (resume func()) {
	resumed := make(chan struct{})
	s.suspended.Store(&resumed)
	s.awaitConnections(suspendTimeout, s.sleep, func(c *conn) bool { return c.gate.answering.Load() && !c.isBlocked() })
	return func() {
		s.suspended.Store(nil)
		close(resumed)
	}
}

// awaitConnections waits until each connection has stopped being busy, for at most limit. sleep is as
// [Transport.Sleep].
func (s *Server) awaitConnections(
	limit time.Duration, sleep func(time.Duration, <-chan struct{}) bool, busy func(*conn) bool,
) {
	until := s.config.Monotonic() + limit
	for _, c := range s.connections() {
		for busy(c) && s.config.Monotonic() < until {
			if !sleep(suspendPoll, nil) {
				return
			}
		}
	}
}

// sleep implements [Transport.Sleep] with the real clock.
func (s *Server) sleep(d time.Duration, until <-chan struct{}) (running bool) {
	select {
	case <-clock.After(d):
	case <-until:
	case <-s.ctx.Done():
	}
	return s.ctx.Err() == nil
}

// extendGrace gives a dismissed connection time for more commands, if those that it has answered took the grace period.
func (d *dismissal) extendGrace(stopGrace time.Duration) {
	if d.overdue() && !d.outOfTime(stopGrace) {
		d.closeAt.Store(new(deadline(dismissGrace)))
	}
}
