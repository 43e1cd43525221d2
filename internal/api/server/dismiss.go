package server

import (
	"runtime"
	"slices"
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
		go c.net.abort() // it may wait for the fast path, or to send a TLS alert
	}
}

// Dismiss closes every open connection between commands, and waits up to StopGrace for that. New connections are served
// as usual. It makes clients look for another node when this one is drained or is no longer the Sentinel master.
func (s *Server) Dismiss() {
	s.dismissAll()
	for start := clock.Monotonic(); clock.Monotonic()-start < s.config.StopGrace && s.ctx.Err() == nil; {
		if !slices.ContainsFunc(s.connections(), (*conn).dismissed) {
			return
		}
		clock.SleepUnless(s.ctx.Done(), dismissGrace)
	}
}

// dismissAll closes every open connection between commands. It does not wait for that.
func (s *Server) dismissAll() {
	for _, c := range s.connections() {
		c.dismiss()
	}
}

func (c *conn) dismiss() {
	until := deadline(dismissGrace)
	if c.closeAt.CompareAndSwap(nil, &until) {
		c.net.wake()
	}
}

func (c *conn) dismissed() bool { return c.closeAt.Load() != nil }

// overdue reports whether the grace period of a dismissed connection is over.
func (c *conn) overdue() bool {
	until := c.closeAt.Load()
	return until != nil && !clock.Wall().Before(*until)
}

// outOfTime reports whether a dismissed connection must drop the rest of a long pipeline, so that the replies to what
// it has executed are sent before Stop closes the socket.
func (c *conn) outOfTime() bool {
	until := c.closeAt.Load()
	return until != nil && clock.Wall().Sub(*until) > c.server.config.StopGrace/2
}

// answerWhenResumed waits while the server is suspended, and then answers the commands that were read. It returns false
// if the connection must end. A dismissed connection, which is to close between commands, ends with these replies,
// unless a transaction or command is unfinished and its grace period is not over.
func (c *conn) answerWhenResumed() bool {
	defer c.answering.Store(false)
	// A submitted batch has begun before any suspension, and its client must get the replies.
	if !c.answering.Load() && !c.awaitResume() {
		return false
	}
	if !c.dismissed() {
		more := c.answer()
		if c.overdue() && !c.outOfTime() { // the commands took the grace period; more may be on their way
			until := deadline(dismissGrace)
			c.closeAt.Store(&until)
		}
		// A read right after the reply would find nothing, and cost a system call, so other goroutines run first. If
		// this is the only active client, yielding would wake an idle thread instead, which costs more.
		if c.server.lastAnswered.Swap(c.status.id) != c.status.id {
			runtime.Gosched()
		}
		return more
	}
	c.net.cork(1) // the last reply and the end of the stream leave in one segment
	if !c.answer() || c.overdue() || !c.transaction.open && c.transaction.watched == nil && !c.parser.Pending() {
		return false
	}
	c.net.cork(0)
	return true
}

// Suspend holds back new commands, except local reads, and waits briefly until the running ones are answered. Commands
// of clients that disconnect before resume is called are never executed. Calls must not overlap. A Sentinel master uses
// it before a graceful shutdown, because some clients repeat unanswered writes after +switch-master.
func (s *Server) Suspend() (resume func()) {
	resumed := make(chan struct{})
	s.suspended.Store(&resumed)
	s.awaitConnections(suspendTimeout, func(c *conn) bool { return c.answering.Load() })
	return func() {
		s.suspended.Store(nil)
		close(resumed)
	}
}

// awaitConnections waits until each connection has stopped being busy or runs a blocking command, for at most limit.
func (s *Server) awaitConnections(limit time.Duration, busy func(*conn) bool) {
	start := clock.Monotonic()
	for _, c := range s.connections() {
		for busy(c) && c.blockingCall.Load() == nil && clock.Monotonic()-start < limit && s.ctx.Err() == nil {
			clock.SleepUnless(s.ctx.Done(), suspendPoll)
		}
	}
}

// awaitResume waits while the server is suspended, and then marks the connection as answering. It returns false if the
// client has disconnected meanwhile. After a wait it checks again, because another suspension may have begun.
func (c *conn) awaitResume() bool {
	c.answering.Store(true) // before the check: either Suspend sees it, or this connection sees the suspension
	resumed := c.server.suspended.Load()
	if resumed == nil {
		return true
	}
	c.answering.Store(false)
	<-*resumed
	return !c.net.Gone() && c.awaitResume()
}
