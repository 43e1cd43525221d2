package server

import (
	"time"

	"github.com/katakv/katakv/internal/base/socket"
	"github.com/katakv/katakv/internal/node/router"
)

// The commands of a client that has closed its connection still run, unless they have waited for [router.StaleTime].
// The client may then have given up, and sent them to another node.

// resetWait is how long a closed client has to answer with a TCP reset. It covers a round trip within a continent.
const resetWait = 50 * time.Millisecond

// isStale reports whether the input of the turn has waited for [router.StaleTime] by now.
func (c *conn) isStale(now time.Time) bool {
	return now.UnixNano()-c.status.lastActive.Load() >= int64(router.StaleTime)
}

// mayHaveGone returns [session.Progress.MayHaveGone].
func (c *conn) mayHaveGone() bool {
	now := c.meter.Started() // the end of the last command, which saves reading the clock
	return c.isStale(now) && c.transport.Gone()
}

// probe performs [session.Probe].
func (c *conn) probe() {
	c.transport.Sleep(resetWait, nil)
	c.recordInput() // the commands are fresh again if the client still reads
	c.session.Probed(c.repliesLost() || c.transport.WasReset())
}

// fatal returns the error of a write if it ends the connection. It returns nil if the client has only closed the
// connection without reading, and its commands are not stale.
func (c *conn) fatal(err error) error {
	if err == nil || !socket.IsReset(err) {
		return err
	}
	now := c.server.config.Now()
	if !c.repliesLost() {
		c.resetAt = now
	}
	// Commands that are still unread have arrived before the reset, however recently their turn has begun.
	if c.isStale(now) || now.Sub(c.resetAt) >= router.StaleTime {
		return err
	}
	return nil
}

// repliesLost reports whether a write has shown that the client has closed the connection.
func (o *output) repliesLost() bool { return !o.resetAt.IsZero() }
