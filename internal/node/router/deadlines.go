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

// deadlines keeps the unanswered groups in order of their deadlines, and decides which of them get more time.
type deadlines struct {
	timeout   time.Duration
	now       *time.Duration
	cluster   *clusterView
	admission *admission

	// active has every unanswered group, and some answered ones, by deadline.
	active []*group
	live   int // number of unanswered groups in active
	// busy are the nodes that report large work; see overtime.go.
	busy []katakv.NodeID
}

// minCompact is the length of deadlines.active below which answered groups are not worth removing.
const minCompact = 1024

// add starts to track the deadline of a request to a shard (a group). Answered requests normally leave the list of
// deadlines only at its front, so one slow request would keep thousands in memory. The list is therefore compacted when
// most of it is answered.
func (d *deadlines) add(g *group) {
	if len(d.active) >= minCompact && len(d.active) > 4*d.live {
		d.active = slices.DeleteFunc(d.active, func(g *group) bool { return g.state == answered })
	}
	d.live++
	d.active = append(d.active, g)
}

// dropAnswered removes the answered groups at the front of the list, and passes them to dropped.
func (d *deadlines) dropAnswered(dropped func(*group)) {
	n := 0
	for ; n < len(d.active) && d.active[n].state == answered; n++ {
		dropped(d.active[n])
	}
	d.dropFirst(n)
}

func (d *deadlines) dropFirst(n int) {
	clear(d.active[:n])
	d.active = d.active[n:]
}

// replace puts the groups into which g was divided in its place. They have its deadline, so the list stays sorted.
func (d *deadlines) replace(g *group, groups []*group) {
	d.live += len(groups) - 1
	// The list must be a new one: a caller may be iterating over the old one.
	at := slices.Index(d.active, g)
	d.active = slices.Concat(d.active[:at], groups, d.active[at+1:])
}

// expire handles the requests to shards (groups) whose deadline has passed. A blocking command, a long read, or a
// request delayed by a node's large work gets more time. For each other one it calls overdue, which must answer it.
func (d *deadlines) expire(overdue func(*group)) {
	n := 0
	for ; n < len(d.active) && (d.active[n].state == answered || d.active[n].deadline <= *d.now); n++ {
		g := d.active[n]
		// A parked read gets more time only if its leader was busy, or the node that ran it was lost (readsAnew).
		mayBeRead := g.state != waiting || g.leaderBusy || g.readsAnew
		switch {
		case g.state == answered:
		case g.waits && d.extendWait(g), mayBeRead && d.extendRead(g), g.state != waiting && d.grantOvertime(g):
			d.active = append(d.active, g) // at the end: it has the latest deadline now
		default:
			overdue(g)
		}
	}
	d.dropFirst(n)
}

// set sets the two deadlines of a new request to a shard: by when it must be answered, and by when a leader must accept
// it. The second is shorter for a write without a request id, which must not take effect after its client has timed out
// and retried.
func (d *deadlines) set(g *group, b *Batch) {
	g.deadline = *d.now + d.timeout
	g.sendBy = g.deadline
	if !g.writes {
		return
	}
	if g.unrepeatable && !b.Meta {
		g.sendBy = *d.now + ProposeTimeout(d.timeout)
	}
	// The leader enforces Until. The router's own timer cannot stop a write that is already in a queue or on the
	// network, and that would otherwise be proposed after its client has given up and sent it again.
	if b.Received != 0 {
		g.request.Until = b.Received + g.sendBy - *d.now
	}
}

// renew restarts the deadlines of a write that has only waited for a key reserved by a cross-shard command. The router
// checks that its client is still connected before it resends the write. A write that may have other attempts keeps its
// deadlines, since shards remember request ids for a limited time.
func (d *deadlines) renew(g *group) {
	if g.doubtful || g.waits || !g.unrepeatable {
		return
	}
	g.postponeDeadlines(*d.now + d.timeout - g.deadline)
	d.moveToEnd(g)
}

// moveToEnd keeps d.active sorted after a group has got the latest deadline.
func (d *deadlines) moveToEnd(g *group) {
	at := slices.Index(d.active, g)
	d.active = append(slices.Delete(d.active, at, at+1), g)
}

// graceTime is how long a write may still be proposed after its client was last seen connected. The first extension
// ends before Jedis times out.
const graceTime = 400 * time.Millisecond

// healthy reports whether no node is suspected, and this one is below the overload limit.
func (d *deadlines) healthy() bool {
	return len(d.cluster.suspects) == 0 && d.admission.clients <= fewClients
}

// grantGrace gives a write that has missed its deadline for being proposed another graceTime, and reports whether it
// did. It does so only in a healthy cluster or behind large work: then the write has waited for a locked key, a busy
// leader or a leader transfer, and most applications do not retry an error. The write must have a client connection
// that can be checked before it is resent, and no earlier attempt of unknown outcome (doubtful). Blocking commands get
// no grace. All extensions end before the final deadline, at which the outcome would be unknown.
func (d *deadlines) grantGrace(g *group) bool {
	extra := max(*d.now-g.sendBy, 0) + graceTime
	delayed := d.healthy() || g.state != waiting && d.allowedOvertime() > 0
	if !delayed || g.doubtful || g.waits || g.batch.Client == nil || !d.allowSendUntil(g, g.sendBy+extra) {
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
	// leadDecay makes the known lead of another node's clock decay by 1/leadDecay of the elapsed time, which is faster
	// than clocks drift.
	leadDecay = 40
	// maxTransit is longer than any probe travels. If the lead shrinks by more, the node has another clock, for example
	// since a restart of its machine.
	maxTransit = 10 * time.Second
)

// RecordPeerClock updates a lower bound on how far a peer's monotonic clock is ahead of this node's, from a probe.
// there is the peer's time when it sent the probe, and here is this node's time at its arrival. With that bound, a
// forwarded write carries its deadline by the receiver's clock, however long it travels.
func (r *Router) RecordPeerClock(node katakv.NodeID, there, here time.Duration) {
	lead := there - here
	// Transit time makes each sample too low, so the highest one counts. It decays to allow for clock drift. A drop by
	// maxTransit or more means that the peer has a new clock, as after a reboot.
	if last, known := r.clockLeads[node]; known && last.lead-lead < maxTransit {
		lead = max(lead, last.lead-(here-last.recordedAt)/leadDecay)
	}
	r.clockLeads[node] = clockLead{lead, here}
}

// clockLead is by how much the clock of another node is ahead at least, as known at a time of this node's clock.
type clockLead struct{ lead, recordedAt time.Duration }

// deadlineAt converts the deadline of a write or blocking command to the clock of the node to which it is forwarded.
// Zero means no limit. The result has the type Index, because a forward carries it in the field that holds the index
// for reads.
func (r *Router) deadlineAt(g *group, node katakv.NodeID) katakv.Index {
	if g.request.Until == pastDeadline {
		return katakv.Index(pastDeadline)
	}
	last, known := r.clockLeads[node]
	// If a leader has twice ended a blocking command too early, the estimate of its clock is unreliable.
	if !known || g.request.Until == 0 || g.early > 1 {
		return 0
	}
	return katakv.Index(max(g.request.Until+last.lead, 1))
}

const (
	// standstill is the gap between two Ticks, of which there are at least ten a second, from which the process counts
	// as having been paused. Commands have waited in its sockets meanwhile, and their clients may have timed out.
	standstill = 500 * time.Millisecond
	// carefulTime is for how long after a pause the router checks that clients are still connected. By then all waiting
	// commands have been read.
	carefulTime = 10 * time.Second
)

// ExcuseDelay says that the next Tick may be late by up to delay on purpose. That does not count as a pause.
func (r *Router) ExcuseDelay(delay time.Duration) { r.excused = delay }

// detectPause checks whether the process was paused since the last Tick. If so, the router verifies for a while that
// clients are still connected before it executes their writes.
func (r *Router) detectPause(now time.Duration) {
	if r.ticked != 0 && now-r.ticked > standstill+r.excused {
		r.carefulUntil = now + carefulTime
	}
}

// routeAgain routes a group that has waited. It drops writes whose client has disconnected, because the client may have
// sent them again through another node.
func (r *Router) routeAgain(g *group) {
	if g.writes && r.cluster.liveLeader(g.request.Shard) != 0 && g.batch.Client != nil && g.batch.Client.Gone() {
		r.fail(g, errGone)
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

// mayReadMuch reports whether the reads of a request may take long on the leader, judging by their commands or by a
// leader's report that it is busy. Such reads get more time than the request timeout.
func (g *group) mayReadMuch() bool {
	if g.takesRestorePoint() {
		return false
	}
	slow := func(op command.Operation) bool { return !op.Spec.Flags.Has(command.SpecFast) && !op.AsksLeader() }
	return g.leaderBusy || replica.Long(g.request.Operations) || slices.ContainsFunc(g.request.Operations, slow)
}

// extendRead gives a potentially long read another request timeout, and reports whether it did. Extensions end when the
// client disconnects, or after maxReadTime in total. A request that only counts keys gets maxCountTime.
func (d *deadlines) extendRead(g *group) bool {
	if g.writes || !g.mayReadMuch() {
		return false
	}
	most := maxCountTime
	for i := range g.request.Operations {
		if !g.request.Operations[i].CountsKeys() {
			most = maxReadTime
		}
	}
	if slices.ContainsFunc(g.request.Operations, func(op command.Operation) bool { return op.MayHaveScripts() }) {
		most += d.scriptTime()
	}
	gone := g.batch != nil && g.batch.Client != nil && g.batch.Client.Gone()
	if gone || time.Duration(g.extended)*d.timeout >= most {
		return false
	}
	// The loss of the node that ran the read justifies only one extension while the request is parked.
	g.readsAnew = false
	g.extended++
	g.deadline = *d.now + d.timeout
	g.sendBy = g.deadline
	return true
}

// Awaited reports whether a client or peer still waits for the answer to a request that a local core has.
func (r *Router) Awaited(request *replica.Request) bool {
	g := request.Caller.(*group)
	return g.state == submitted && (g.batch == nil || g.batch.Client == nil || !g.batch.Client.Gone())
}

// extendWait gives a blocking command, such as BLPOP, another request timeout, and reports whether it did. The leader
// enforces the command's own timeout. The router gives up only if there is no answer a request timeout after that.
func (d *deadlines) extendWait(g *group) bool {
	if g.waitsUntil != forever && *d.now >= g.waitsUntil+d.timeout {
		return false
	}
	g.deadline = *d.now + d.timeout
	return true
}
