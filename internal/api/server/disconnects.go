package server

import (
	"time"

	"github.com/katakv/katakv/internal/base/socket"
	"github.com/katakv/katakv/internal/node/router"
)

// The commands of a client that has closed its connection still run, unless its pipeline has made no progress for
// [router.StaleTime]. The client may then have given up, and sent them to another node. If there is no other node, they
// always run, as in Redis.

// resetWait is how long a closed client has to answer with a TCP reset. It covers a round trip within a continent.
const resetWait = 50 * time.Millisecond

// outlivesClient is [router.Batch.OutlivesClient].
func (l *link) outlivesClient() bool {
	m := l.cluster.Topology().Map
	return m != nil && len(m.Nodes) == 1 && !l.killed.Load()
}

// isStale reports whether a disconnect would drop the connection's commands by now, because it has had neither input
// nor progress for [router.StaleTime].
func (l *link) isStale(now time.Time) bool {
	since := max(l.status.lastActive.Load(), l.progressedAt.Load())
	return now.UnixNano()-since >= int64(router.StaleTime) && !l.outlivesClient()
}

// recordProgress is [router.Batch.OnProgress]. It leaves a stall in place, for [link.mayHaveGone] to find.
func (l *link) recordProgress() {
	now := l.now()
	if !l.isStale(now) {
		l.progressedAt.Store(now.UnixNano())
	}
}

// mayHaveGone returns [sequencer.Progress.MayHaveGone], for commands that were answered at a time. They count as
// progress unless it returns true.
func (l *link) mayHaveGone(answered time.Time) bool {
	if l.isStale(answered) && l.transport.Gone() {
		return true
	}
	l.progressedAt.Store(answered.UnixNano())
	return false
}

// fatal returns the error of a write if it ends the connection. It returns nil if the client has only closed the
// connection without reading, and its commands are not stale.
func (l *link) fatal(err error) error {
	if err == nil || !socket.IsReset(err) {
		return err
	}
	l.repliesLost = true
	if l.isStale(l.now()) {
		return err
	}
	return nil
}
