package pubsub

import (
	"strings"
	"sync/atomic"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/channels"
)

// invalidationChannel is where clients with RESP2 get the messages of CLIENT TRACKING.
const invalidationChannel = "__redis__:invalidate"

// tracker is the state of CLIENT TRACKING. It implements [tracking.Client]. The fields never change after CLIENT
// TRACKING, but for choice, which belongs to the connection's goroutine.
type tracker struct {
	port *Port
	own  *subscriber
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
	target, connected := t.port.subscriberOf(t.redirect)
	if connected && target != nil {
		connected = target.pushInvalidation(keys, true)
	}
	if !connected {
		t.broken.Store(true)
		t.own.pushBroken(t.redirect)
	}
}

// pushInvalidation sends the keys that have changed; nil: all. It returns false if the connection is closed.
func (s *subscriber) pushInvalidation(keys []string, redirected bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.userDeletedLocked() { // the server closes the connection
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

// startTracking replaces the state of CLIENT TRACKING.
func (c *Client) startTracking(t *tracker) {
	table := c.port.Backend.Tracking()
	t.port, t.own = c.port, c.ensureSubscriber()
	if t.broadcast && len(t.prefixes) == 0 {
		t.prefixes = []string{""}
	}
	table.Add(t, t.prefixes)
	var forgotten []string
	if old := c.tracking.Swap(t); old != nil {
		forgotten, t.choice = table.Remove(old), old.choice
	}
	c.port.Backend.StartTracking(c.port.Context)
	if t.started.Store(true); len(forgotten) > 0 {
		t.Invalidate(forgotten)
	}
}

func (c *Client) stopTracking() {
	if t := c.tracking.Swap(nil); t != nil {
		c.port.Backend.Tracking().Remove(t)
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

// Tracking identifies one CLIENT TRACKING ON; values are comparable. The zero value means that tracking is off.
type Tracking struct{ t *tracker }

// Tracking returns the state of CLIENT TRACKING.
func (c *Client) Tracking() Tracking { return Tracking{c.tracking.Load()} }

// On reports whether tracking is on.
func (s Tracking) On() bool { return s.t != nil }

// Broadcast reports the option BCAST.
func (s Tracking) Broadcast() bool { return s.On() && s.t.broadcast }

// OptIn reports the option OPTIN.
func (s Tracking) OptIn() bool { return s.On() && s.t.optIn }

// Broken reports whether the target of REDIRECT has disconnected.
func (s Tracking) Broken() bool { return s.On() && s.t.broken.Load() }

// Redirect returns the id of the client that gets the invalidations: 0 for this one, -1 if tracking is off.
func (s Tracking) Redirect() int64 {
	if !s.On() {
		return -1
	}
	return int64(s.t.redirect)
}

// TracksReads reports whether the keys that the connection's next command reads are tracked.
func (c *Client) TracksReads() bool {
	t := c.tracking.Load()
	return t != nil && !t.broadcast && (!t.optIn && !t.optOut || t.choice == t.optIn)
}

// EndCachingChoice ends the effect of CLIENT CACHING.
func (c *Client) EndCachingChoice() {
	if t := c.tracking.Load(); t != nil {
		t.choice = false
	}
}
