package router

import (
	"time"

	"github.com/katakv/katakv"
)

// A client that times out closes its connection, and may send its writes to another node. They must then not take
// effect here. But clients also close right after they have sent a pipeline, or close only their sending side, and all
// three look the same. So a disconnect counts only once a pipeline has made no progress for StaleTime.

// StaleTime is how long a command may wait before a disconnect means that its client may have given up. It is well
// below the default timeouts of clients.
const StaleTime = 500 * time.Millisecond

var (
	// ErrGone is the reply to a write that is dropped because its client may have given up.
	ErrGone = katakv.Errorf(katakv.CodeClusterDown, "the client disconnected; nothing was changed")

	errNeedsProbe = katakv.Errorf(katakv.CodeNoRoom, "the client may have disconnected: send the command again")
)

// NeedsProbe reports whether a call was postponed because its client may have given up; see [Batch.Probes].
func (c *Call) NeedsProbe() bool { return c.Reply.Err == errNeedsProbe }

// Abandoned reports whether the client of a batch, which may be nil, has disconnected, unless the batch must run all
// the same. It may cost a system call.
func (b *Batch) Abandoned() bool {
	if b == nil || b.Client == nil || !b.Client.Gone() {
		return false
	}
	mustRun := b.OutlivesClient != nil && b.OutlivesClient() && AnyWrites(b.Calls)
	return !mustRun
}

// ReportProgress tells the caller that some calls have their replies, and others follow in a further step. So the
// caller can distinguish a long batch from one that is stalled.
func (b *Batch) ReportProgress() {
	if b.OnProgress != nil {
		b.OnProgress()
	}
}

// staleAt returns from when a disconnect counts for a batch that arrives now. After a pause of the process, the batch
// may have waited in its socket, unless its connection is newer.
func (r *Router) staleAt(b *Batch) time.Duration {
	pauseEnded := r.carefulUntil - carefulTime
	connectedLater := b.Connected > pauseEnded+acceptTime
	if r.now < r.carefulUntil && !connectedLater {
		return r.now
	}
	return r.now + StaleTime
}

// stalledForNobody reports whether a group has made no progress for StaleTime, and its client has disconnected.
func (r *Router) stalledForNobody(g *group) bool { return r.now >= g.staleAt && g.batch.Abandoned() }

// routeUnlessAbandoned routes a group, but drops writes whose client may have given up.
func (r *Router) routeUnlessAbandoned(g *group) {
	if g.writes && r.stalledForNobody(g) && r.cluster.liveLeader(g.request.Shard) != 0 {
		r.fail(g, ErrGone)
		return
	}
	r.route(g)
}
