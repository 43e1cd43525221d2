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

// add adds a group to those that wait for an answer. It removes answered groups from the list when they are most
// of it: else one slow group would keep thousands of them in memory.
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

// expire calls overdue for each group whose deadline has passed and cannot be extended. overdue must answer it.
func (d *deadlines) expire(overdue func(*group)) {
	n := 0
	for ; n < len(d.active) && (d.active[n].state == answered || d.active[n].deadline <= *d.now); n++ {
		g := d.active[n]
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

// set sets until when a group of a batch is answered, and until when its writes may be proposed.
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

// renew gives a write as much time as a new one, because it has only waited for a reserved key. The router
// checks that its client is still connected before it sends it again. A write that may have other attempts keeps its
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

// grantGrace extends the time in which an overdue write may be proposed, and reports whether it did. In a healthy
// cluster the write has waited for a locked key, a busy leader or a leader transfer, and most applications do not retry
// an error. All extensions end before the group's deadline, which would leave the outcome unknown.
func (d *deadlines) grantGrace(g *group) bool {
	extra := max(*d.now-g.sendBy, 0) + graceTime
	if !d.healthy() || g.doubtful || g.waits || g.batch.Client == nil || !d.cover(g, g.sendBy+extra) {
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
		lead = max(lead, last.lead-(here-last.recordedAt)/leadLoss)
	}
	r.clockLeads[node] = clockLead{lead, here}
}

// clockLead is by how much the clock of another node is ahead at least, as known at a time of this node's clock.
type clockLead struct{ lead, recordedAt time.Duration }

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

// ExcuseDelay says that the next Tick may be late by up to delay on purpose. That does not count as a standstill.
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

// mayReadMuch reports whether a leader may need long for the reads of a group, or has said so.
func (g *group) mayReadMuch() bool {
	if g.takesRestorePoint() {
		return false
	}
	slow := func(op command.Operation) bool { return !op.Spec.Flags.Has(command.SpecFast) && !op.AsksLeader() }
	return g.leaderBusy || replica.Long(g.request.Operations) || slices.ContainsFunc(g.request.Operations, slow)
}

// extendRead gives a group more time if it only reads, may take long, and its client is still connected. It reports
// whether it did.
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
	gone := g.batch != nil && g.batch.Client != nil && g.batch.Client.Gone()
	if gone || time.Duration(g.extended)*d.timeout >= most {
		return false
	}
	g.readsAnew = false
	g.extended++
	g.deadline = *d.now + d.timeout
	g.sendBy = g.deadline
	return true
}

// Awaited reports whether anybody still waits for the answer to a request that a local core has.
func (r *Router) Awaited(request *replica.Request) bool {
	g := request.Caller.(*group)
	return g.state == submitted && (g.batch == nil || g.batch.Client == nil || !g.batch.Client.Gone())
}

// extendWait extends the deadline of a group that waits for elements. It returns false some time after the wait should
// have ended, which is up to the leader.
func (d *deadlines) extendWait(g *group) bool {
	if g.waitsUntil != forEver && *d.now >= g.waitsUntil+d.timeout {
		return false
	}
	g.deadline = *d.now + d.timeout
	return true
}
