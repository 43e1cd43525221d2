package pubsub

import (
	"strings"
	"sync/atomic"

	"github.com/katakv/katakv"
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
	redirect uint64
	// node and relay are set if that client is on another node.
	node  katakv.NodeID
	relay *relay

	broadcast, optIn, optOut, skipOwnWrite bool
	prefixes                               []string
	// choice is set by CLIENT CACHING YES (with OPTIN) or NO (with OPTOUT). It reverses the mode's default for the next
	// command.
	choice bool
	// started is set before CLIENT TRACKING ON is answered. Earlier messages mean nothing to the client.
	started atomic.Bool
	// broken is set once an invalidation has found the target of REDIRECT disconnected.
	broken atomic.Bool
}

// Invalidate notifies a client with CLIENT TRACKING that keys have changed; nil means all keys. The message goes to the
// client's own connection, or to the one named by REDIRECT. If that one has disconnected, the client is notified of the
// broken redirect instead. Nothing is sent before CLIENT TRACKING ON has completed. Invalidate implements
// [tracking.Client].
func (t *tracker) Invalidate(keys []string) {
	if !t.started.Load() {
		return
	}
	if t.redirect == 0 {
		t.own.pushInvalidation(keys, false)
		return
	}
	connected := t.pushToTarget(keys)
	if !connected {
		t.reportBroken()
	}
}

// pushToTarget passes an invalidation to the target of REDIRECT, and reports whether that is still connected.
func (t *tracker) pushToTarget(keys []string) bool {
	if t.relay != nil {
		return t.relay.push(t, keys)
	}
	target := t.port.Find(t.redirect)
	return target != nil && target.pushRedirected(keys)
}

func (t *tracker) reportBroken() {
	t.broken.Store(true)
	t.own.pushRedirectBroken(t.redirect)
}

// stop ends the tracking, and returns the keys that were tracked.
func (t *tracker) stop() (forgotten []string) {
	forgotten = t.port.Backend.Tracking().Remove(t)
	if t.relay != nil {
		t.relay.detach(t)
	}
	return forgotten
}

// pushInvalidation queues a CLIENT TRACKING message with the keys that have changed; nil means all keys. In RESP3 it is
// a push message. A RESP2 connection gets it only as a pub/sub message, if it is the target of a REDIRECT and has a
// subscription. The result is false if the connection is closed or about to be.
func (s *subscriber) pushInvalidation(keys []string, redirected bool) bool {
	defer s.port.Budget.enforce()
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

// pushRedirectBroken notifies a client with CLIENT TRACKING that its REDIRECT target has disconnected, so that it is
// missing invalidations. Only RESP3 has such a push message, so a RESP2 client gets nothing.
func (s *subscriber) pushRedirectBroken(redirect uint64) {
	defer s.port.Budget.enforce()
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

// startTracking enables CLIENT TRACKING with the options in t, replacing any earlier tracker of the connection. It
// waits until the shard leaders report their writes to this node. The keys of the earlier tracker are no longer tracked
// but may still be cached, so they are invalidated.
func (c *Client) startTracking(t *tracker) {
	table := c.port.Backend.Tracking()
	t.port, t.own = c.port, c.ensureSubscriber()
	c.Hold() // no invalidation may overtake the reply, or that of an earlier HELLO
	if t.node != 0 {
		c.port.attach(t)
	} else if target := c.port.Find(t.redirect); target != nil {
		target.becomeTarget()
	}
	if t.broadcast && len(t.prefixes) == 0 {
		// The empty prefix matches every key.
		t.prefixes = []string{""}
	}
	table.Add(t, t.prefixes)
	var forgotten []string
	if old := c.tracking.Swap(t); old != nil {
		// A pending CLIENT CACHING YES or NO carries over.
		forgotten, t.choice = old.stop(), old.choice
	}
	c.port.Backend.StartTracking(c.port.Context)
	if t.started.Store(true); len(forgotten) > 0 {
		t.Invalidate(forgotten)
	}
}

func (c *Client) stopTracking() {
	if t := c.tracking.Swap(nil); t != nil {
		t.stop()
	}
}

// overlap returns a key prefix from each list such that one begins with the other, if there is such a pair. Like Redis,
// CLIENT TRACKING rejects overlapping prefixes.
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
