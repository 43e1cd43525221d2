package server

import (
	"strings"
	"sync/atomic"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/store/command"
)

// invalidationChannel is where clients with RESP2 get the messages of CLIENT TRACKING.
const invalidationChannel = "__redis__:invalidate"

// tracker is the state of CLIENT TRACKING. It implements [tracking.Client]. The fields never change after CLIENT
// TRACKING, but for choice, which belongs to the connection's goroutine.
type tracker struct {
	server *Server
	own    *subscriber
	// redirect is the id of the client that gets the messages; zero: this one does.
	redirect                               uint64
	broadcast, optIn, optOut, skipOwnWrite bool
	prefixes                               []string
	// choice is set by CLIENT CACHING for the next command.
	choice bool
	// started is set before CLIENT TRACKING ON is answered. Earlier messages mean nothing to the client.
	started atomic.Bool
	// broken is set once the client that should get the messages was gone.
	broken atomic.Bool
}

// Invalidate implements [tracking.Client].
func (t *tracker) Invalidate(keys []string) {
	if !t.started.Load() {
		return
	}
	if t.redirect == 0 {
		t.own.pushInvalidation(keys, false)
		return
	}
	target, connected := t.server.subscriberOf(t.redirect)
	if connected && target != nil {
		connected = target.pushInvalidation(keys, true)
	}
	if !connected {
		t.broken.Store(true)
		t.own.pushBroken(t.redirect)
	}
}

// subscriberOf returns the subscriber of a connection, or nil if it has none.
func (s *Server) subscriberOf(id uint64) (of *subscriber, connected bool) {
	s.mu.Lock()
	c := s.mu.conns[id]
	s.mu.Unlock()
	if c == nil {
		return nil, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.info.subscriber, true
}

// pushInvalidation sends the keys that have changed; nil: all. It returns false if the connection is closed.
func (s *subscriber) pushInvalidation(keys []string, redirected bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.userDeletedLocked() { // EnforceUsers closes the connection
		return false
	}
	w := resp.NewWriter(nil, s.protocol)
	switch {
	case s.protocol >= resp.Protocol3:
		w.PushHeader(2)
		w.BulkString("invalidate")
	case redirected && s.count[channels.Channel].Load() > 0:
		w.PushHeader(3)
		w.BulkString("message")
		w.BulkString(invalidationChannel)
	default:
		return true // as in Redis: RESP2 has no messages on a connection for commands
	}
	if keys == nil {
		w.Null()
	} else {
		w.StringArray(keys...)
	}
	return s.pushLocked(w.Bytes())
}

// pushBroken says that the client is gone that should get the messages.
func (s *subscriber) pushBroken(redirect uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.protocol < resp.Protocol3 {
		return
	}
	w := resp.NewWriter(nil, s.protocol)
	w.PushHeader(2)
	w.BulkString("tracking-redir-broken")
	w.Int(int64(redirect))
	s.pushLocked(w.Bytes())
}

// tracksReads reports whether the keys that the connection's next command reads are tracked.
func (c *conn) tracksReads() bool {
	t := c.tracking
	return t != nil && !t.broadcast && (!t.optIn && !t.optOut || t.choice == t.optIn)
}

// endCachingChoice must be called after each command but CLIENT. CLIENT CACHING applies to the next command, even a
// rejected one, or to the whole transaction that it begins.
func (c *conn) endCachingChoice() {
	if c.tracking != nil && !c.transaction.open {
		c.tracking.choice = false
	}
}

// keepsCachingChoice reports whether CLIENT CACHING stays in effect after a command, as it does in Redis.
func keepsCachingChoice(spec *command.Spec) bool {
	name := spec.FullName()
	return strings.HasPrefix(name, "client|") && name != "client|setinfo"
}

// startTracking replaces the state of CLIENT TRACKING.
func (c *conn) startTracking(t *tracker) {
	table := c.server.config.Backend.Tracking()
	t.server, t.own = c.server, c.ensureSubscriber()
	if t.broadcast && len(t.prefixes) == 0 {
		t.prefixes = []string{""}
	}
	table.Add(t, t.prefixes)
	old := c.tracking
	var forgotten []string
	c.withInfo(func(s *connInfo) { s.tracking = t })
	if c.tracking = t; old != nil {
		forgotten, t.choice = table.Remove(old), old.choice
	}
	c.server.config.Backend.StartTracking(c.server.ctx)
	if t.started.Store(true); len(forgotten) > 0 {
		t.Invalidate(forgotten)
	}
}

func (c *conn) stopTracking() {
	if c.tracking != nil {
		c.server.config.Backend.Tracking().Remove(c.tracking)
		c.tracking = nil
		c.withInfo(func(s *connInfo) { s.tracking = nil })
	}
}

// overlap returns two prefixes of which one begins with the other, if there are any.
func overlap(added, others []string) (a, b string, found bool) {
	for _, a := range added {
		for _, b := range others {
			if strings.HasPrefix(a, b) || strings.HasPrefix(b, a) {
				return a, b, true
			}
		}
	}
	return "", "", false
}
