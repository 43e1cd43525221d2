package router

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// A client whose write times out sends it again. So a write without a request id must not take effect after that: it is
// either proposed soon, or its client learns in time that it never will be. It gets more time only while its client is
// known to be waiting.

// defaultProposeTimeout is how long such a write waits for a leader to propose it by default. The default timeouts of
// clients are 2 s for Jedis, 3 s for go-redis, and a minute for Lettuce; redis-py and ioredis have none. Another leader
// is mostly there within 1 s.
const defaultProposeTimeout = 1500 * time.Millisecond

// ProposeTimeout returns how long a write without a request id waits for a leader to propose it, if requests wait for
// timeout in all. With a longer timeout than the default it grows in proportion, because then the clients are patient.
func ProposeTimeout(timeout time.Duration) time.Duration {
	inProportion := timeout.Milliseconds() * int64(defaultProposeTimeout) / katakv.DefaultRequestTimeout.Milliseconds()
	return min(timeout, max(defaultProposeTimeout, time.Duration(inProportion)))
}

// setDeadlines sets until when a group of a batch is answered, and until when its writes may be proposed.
func (r *Router) setDeadlines(g *group, b *Batch) {
	g.deadline = r.now + r.timeout
	g.sendBy = g.deadline
	if !g.writes {
		return
	}
	if g.unrepeatable && !b.Meta {
		g.sendBy = r.now + ProposeTimeout(r.timeout)
	}
	if b.Received != 0 {
		g.request.Until = b.Received + g.sendBy - r.now
	}
}

// renewDeadlines gives a write as much time as a new one, because it has only waited for a reserved key. The router
// checks that its client is still connected before it sends it again. A write that may have other attempts keeps its
// deadlines, since shards remember request ids for a limited time.
func (r *Router) renewDeadlines(g *group) {
	if g.doubtful || g.waits || !g.unrepeatable {
		return
	}
	g.postponeDeadlines(r.now + r.timeout - g.deadline)
	r.moveToEnd(g)
}

// moveToEnd keeps r.active sorted after a group has got the latest deadline.
func (r *Router) moveToEnd(g *group) {
	at := slices.Index(r.active, g)
	r.active = append(slices.Delete(r.active, at, at+1), g)
}

// graceTime is how long a write may still be proposed after its client was last seen connected. The first extension
// ends before Jedis times out.
const graceTime = 400 * time.Millisecond

// healthy reports whether no node is suspected, and this one is below the overload limit.
func (r *Router) healthy() bool { return len(r.suspects) == 0 && r.excess.clients <= fewClients }

// grantGrace extends the time in which an overdue write may be proposed, and reports whether it did. In a healthy
// cluster the write has waited for a locked key, a busy leader or a leader transfer, and most applications do not retry
// an error. All extensions end before the group's deadline, which would leave the outcome unknown.
func (r *Router) grantGrace(g *group) bool {
	extra := max(r.now-g.sendBy, 0) + graceTime
	if !r.healthy() || g.doubtful || g.waits || g.batch.Client == nil || !r.coverWithDeadline(g, g.sendBy+extra) {
		return false
	}
	if g.sendBy += extra; g.request.Until != 0 {
		g.request.Until += extra
	}
	return true
}

func (g *group) postponeDeadlines(by time.Duration) {
	g.deadline, g.sendBy = g.deadline+by, g.sendBy+by
	if g.request.Until != 0 {
		g.request.Until += by
	}
}

const (
	// leadLoss is the inverse of how fast the known lead of another node's clock shrinks: faster than clocks drift.
	leadLoss = 40
	// longestWay is longer than any probe travels. If the lead shrinks by more, the node has another clock, for example
	// since a restart of its machine.
	longestWay = 10 * time.Second
)

// Clock records what the clock of another node's cores showed when it sent a probe, there, and what this node's clock
// shows at its arrival, here. With the difference, a forwarded write carries its deadline by the receiver's clock,
// however long it travels. The probe that travelled fastest counts: the other clock is ahead by at least there - here,
// and by more the longer the probe took.
func (r *Router) Clock(node katakv.NodeID, there, here time.Duration) {
	lead := there - here
	if last, known := r.clockLeads[node]; known && last.lead-lead < longestWay {
		lead = max(lead, last.lead-(here-last.noted)/leadLoss)
	}
	r.clockLeads[node] = clockLead{lead, here}
}

// clockLead is by how much the clock of another node is ahead at least, as known at a time of this node's clock.
type clockLead struct{ lead, noted time.Duration }

// deadlineAt returns until when a node may propose a group's writes, by that node's clock. A forward carries it in the
// field that has the index for reads. Zero: no limit.
func (r *Router) deadlineAt(g *group, node katakv.NodeID) katakv.Index {
	if g.request.Until == longOver {
		return katakv.Index(longOver)
	}
	last, known := r.clockLeads[node]
	if !known || g.request.Until == 0 || g.early > 1 {
		return 0
	}
	return katakv.Index(max(g.request.Until+last.lead, 1))
}

const (
	// standstill is the time between two Ticks, of which there are at least ten a second, from which the process counts
	// as having stood still. Commands have waited in its sockets meanwhile, and their clients may have timed out.
	standstill = 500 * time.Millisecond
	// carefulTime is for how long after a standstill the router checks that clients are still connected. By then all
	// waiting commands have been read.
	carefulTime = 10 * time.Second
)

// notePause checks whether the process has stood still until now.
func (r *Router) notePause(now time.Duration) {
	if r.ticked != 0 && now-r.ticked > standstill {
		r.carefulUntil = now + carefulTime
	}
}

// routeAgain routes a group that has waited. It drops writes whose client has disconnected, because the client may have
// sent them again through another node.
func (r *Router) routeAgain(g *group) {
	if g.writes && r.liveLeader(g.request.Shard) != 0 && g.batch.Client != nil && g.batch.Client.Gone() {
		r.fail(g, katakv.Errorf(katakv.CodeClusterDown, "the client has gone; nothing was changed"))
		return
	}
	r.route(g)
}

const (
	// maxCountTime is how long a request that counts keys may take: a slot may have as many keys as fit on a disk.
	maxCountTime = 10 * time.Minute
	// maxReadTime is how long other requests that read much may take. A million keys take some seconds, and large
	// answers are made and sent one after the other.
	maxReadTime = time.Minute
)

// takesRestorePoint reports whether a group holds or resumes writes. Waiting for its lost answer would delay the next
// restore point.
func (g *group) takesRestorePoint() bool {
	first := &g.request.Operations[0]
	return internode.HoldsWrites(first) || internode.ResumesWrites(first)
}

// mayReadMuch reports whether a leader may need long for the reads of a group, or has said so.
func (g *group) mayReadMuch() bool {
	if g.takesRestorePoint() {
		return false
	}
	slow := func(op command.Operation) bool { return !op.Spec.Flags.Has(command.SpecFast) && !op.AsksLeader() }
	return g.leaderBusy || replica.Long(g.request.Operations) || slices.ContainsFunc(g.request.Operations, slow)
}

// extendDeadline gives a group more time if it only reads, may take long, and its client is still connected. It reports
// whether it did.
func (r *Router) extendDeadline(g *group) bool {
	if g.writes || !g.mayReadMuch() {
		return false
	}
	most := maxCountTime
	for i := range g.request.Operations {
		if !g.request.Operations[i].CountsKeys() {
			most = maxReadTime
		}
	}
	gone := g.batch != nil && g.batch.Client != nil && g.batch.Client.Gone()
	if gone || time.Duration(g.extended)*r.timeout >= most {
		return false
	}
	g.readsAnew = false
	g.extended++
	g.deadline = r.now + r.timeout
	g.sendBy = g.deadline
	r.active = append(r.active, g) // at the end: it has the latest deadline
	return true
}

// Awaited reports whether anybody still waits for the answer to a request that a local core has.
func (r *Router) Awaited(request *replica.Request) bool {
	g := request.Caller.(*group)
	return g.state == submitted && (g.batch == nil || g.batch.Client == nil || !g.batch.Client.Gone())
}

// unanswered returns the error for a group without an answer of which nothing has taken effect.
func (r *Router) unanswered(g *group) *katakv.Error {
	if g.state == waiting && !g.leaderBusy {
		return r.noLeader(g)
	}
	return katakv.Errorf(katakv.CodeTryAgain, "node %v has not answered for %v in time: it has much to do, or large "+
		"answers are on their way; nothing was changed: try again later, or read less at a time",
		g.tried, g.request.Shard)
}

// noLeader returns the error for a group that has waited for a leader in vain.
func (r *Router) noLeader(g *group) *katakv.Error {
	if node := r.liveLeader(g.request.Shard); node != 0 {
		return katakv.Errorf(katakv.CodeClusterDown, "node %v, which leads %v, has not taken the request in time: "+
			"it cannot reach a majority, is out of reach, or has too much to do; "+
			"nothing was changed: try again later, or ask another node", node, g.request.Shard)
	}
	return katakv.Errorf(katakv.CodeClusterDown, "%v has no leader that can reach a majority, or none that this node "+
		"can reach; nothing was changed: try again later, or ask another node", g.request.Shard)
}
