package server

import (
	"time"

	"github.com/katakv/katakv/internal/base/socket"
	"github.com/katakv/katakv/internal/node/router"
)

// The commands of a client that has closed its connection still run, unless its pipeline has made no progress for
// [router.StaleTime]. The client may then have given up, and sent them to another node.

// resetWait is how long a closed client has to answer with a TCP reset. It covers a round trip within a continent.
const resetWait = 50 * time.Millisecond

// isStale reports whether the connection has had neither input nor progress for [router.StaleTime] by now.
func (c *conn) isStale(now time.Time) bool {
	since := max(c.status.lastActive.Load(), c.progressedAt.Load())
	return now.UnixNano()-since >= int64(router.StaleTime)
}

// recordProgress is [router.Batch.OnProgress]. It leaves a stall in place, for [conn.mayHaveGone] to find.
func (c *conn) recordProgress() {
	now := c.server.config.Now()
	if !c.isStale(now) {
		c.progressedAt.Store(now.UnixNano())
	}
}

// mayHaveGone returns [session.Progress.MayHaveGone], after commands were answered. They count as progress unless it
// returns true.
func (c *conn) mayHaveGone() bool {
	now := c.meter.Started() // the end of the last command, which saves reading the clock
	if c.isStale(now) && c.transport.Gone() {
		return true
	}
	c.progressedAt.Store(now.UnixNano())
	return false
}

// probe performs [session.Probe].
func (c *conn) probe() {
	c.transport.Sleep(resetWait, nil)
	c.recordInput() // the commands are fresh again if the client still reads
	c.session.Probed(c.repliesLost || c.transport.WasReset())
}

// fatal returns the error of a write if it ends the connection. It returns nil if the client has only closed the
// connection without reading, and its commands are not stale.
func (c *conn) fatal(err error) error {
	if err == nil || !socket.IsReset(err) {
		return err
	}
	c.repliesLost = true
	if c.isStale(c.server.config.Now()) {
		return err
	}
	return nil
}
