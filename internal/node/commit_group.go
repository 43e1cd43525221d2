package node

import (
	"time"

	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/replica"
)

const (
	// maxGroupBytes is about a hundred small commands, or fifty calls of a script. A larger group saves little more,
	// and is better evaluated while the previous one is synced.
	maxGroupBytes = 16 << 10
	// maxGroupDelay bounds how long a group waits for the delivery of replies. A sync that is older defers no new
	// group: it may be stalled, and some writes need no log entry.
	maxGroupDelay = 2 * time.Millisecond
)

// commitGroup defers writes in front of a core, so that those of many connections share one pass, one log entry and one
// sync. It has no timer, and a write on an idle node is never deferred. Writes wait only
//
//   - while the core's previous log batch is being synced, because their entry could not be written before anyway;
//   - while all reply loops are delivering, because those clients are about to send their next commands;
//   - during a pass of the core, which could not take them anyway, and may begin such a sync or delivery.
//
// Each ends with a call of due. If the log stalls, the next tick releases the group.
type commitGroup struct {
	requests []*replica.Request
	bytes    int
	// since is when the first request arrived, and writtenAt when the last batch went to the log, by clock.Boot.
	since, writtenAt time.Duration
	// written and durable are the numbers of the core's last log batch, and of its last synced one.
	written, durable uint64
	inPass           bool
}

// deferrable reports whether all requests may wait in a [commitGroup], and returns their size if so. Only writes may.
// Steps of cross-shard transactions may not, because those transactions hold locks meanwhile. Nor may
// provisional writes, whose pipeline has more for the same sync.
func deferrable(requests []*replica.Request) (bytes int, ok bool) {
	for _, r := range requests {
		if !r.Writes() || r.EndsTransactions() || r.Provisional {
			return 0, false
		}
		bytes += r.Bytes()
	}
	return bytes, true
}

// add adds requests. now is only called for the first ones.
func (g *commitGroup) add(requests []*replica.Request, bytes int, now func() time.Duration) {
	if len(g.requests) == 0 {
		g.since = now()
	}
	g.requests, g.bytes = append(g.requests, requests...), g.bytes+bytes
}

// due reports whether the group must go to the core now: it is full, or has nothing left to wait for. delivering says
// that replies are being sent to clients.
func (g *commitGroup) due(delivering bool, now time.Duration) bool {
	// A sync counts by its age when the group began, not by now: a group that waits for a sync waits until its end,
	// since its entry could not be written earlier. A group that begins during a sync that is already slow does not.
	syncing := g.durable < g.written && g.since-g.writtenAt < maxGroupDelay
	awaitsClients := delivering && now-g.since < maxGroupDelay
	return len(g.requests) > 0 && (g.bytes >= maxGroupBytes || !g.inPass && !syncing && !awaitsClients)
}

// release appends the requests that were deferred to share one log sync to a core's events, in order, and empties the
// group.
func (g *commitGroup) release(events []reactor.Event) []reactor.Event {
	for _, r := range g.requests {
		events = append(events, reactor.Event{Request: r})
	}
	clear(g.requests)
	g.requests, g.bytes = g.requests[:0], 0
	return events
}
