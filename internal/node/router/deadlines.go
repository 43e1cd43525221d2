package router

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
)

// deadlines keeps the unanswered groups in order of their deadlines, and applies the [policy] to them.
type deadlines struct {
	timeout   time.Duration
	now       *time.Duration
	cluster   *clusterView
	admission *admission

	// active has every unanswered group, and some answered ones, by deadline.
	active []*group
	live   int // number of unanswered groups in active
	// endedBytes is the memory of the groups that were answered since the last compaction.
	endedBytes int
	// busy are the nodes that report large work; see [policy.withOvertime].
	busy []katakv.NodeID
}

// An answered group takes about groupBytes besides its arguments. The list of deadlines is compacted once such groups
// may hold minCompactBytes, and liveCompactBytes for each unanswered group, which makes the scan worth its time.
const groupBytes, minCompactBytes, liveCompactBytes = 1 << 10, 1 << 20, 256

// add starts to track the deadline of a request to a shard (a group).
func (d *deadlines) add(g *group) {
	d.live++
	d.active = append(d.active, g)
}

// end counts a group as answered. It keeps its operations, which a core may still use.
func (d *deadlines) end(g *group) {
	d.live--
	d.endedBytes += groupBytes
	for i := range g.request.Operations {
		d.endedBytes += g.request.Operations[i].Bytes()
	}
}

// compact removes all answered groups if they may hold much memory. They normally leave the list only at its front, so
// one slow request or blocked client would keep thousands of them, with their values.
func (d *deadlines) compact() {
	if d.endedBytes >= minCompactBytes+d.live*liveCompactBytes {
		d.active, d.endedBytes = slices.DeleteFunc(d.active, (*group).ended), 0
	}
}

// dropAnswered removes the answered groups at the front of the list, and passes them to dropped.
func (d *deadlines) dropAnswered(dropped func(*group)) {
	n := 0
	for ; n < len(d.active) && d.active[n].ended(); n++ {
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
	for ; n < len(d.active) && (d.active[n].ended() || d.active[n].deadline <= *d.now); n++ {
		switch g := d.active[n]; {
		case g.ended():
		case d.adjust(g, deadlinePassed):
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
	g.staleAt = b.staleAt
	if !g.writes {
		return
	}
	if g.ids == noIDs && !b.Meta {
		g.sendBy = *d.now + ProposeTimeout(d.timeout)
	}
	// The leader enforces Until. The router's own timer cannot stop a write that is already in a queue or on the
	// network, and that would otherwise be proposed after its client has given up and sent it again.
	if b.Received != 0 {
		g.request.Until = b.Received + g.sendBy - *d.now
	}
}

// adjust applies the policy to a group, and reports whether its deadlines have moved.
func (d *deadlines) adjust(g *group, e event) bool {
	next := policy{
		now: *d.now, timeout: d.timeout, scriptTime: d.scriptTime(), allowedOvertime: d.allowedOvertime(),
		healthy: d.healthy(), triedSuspect: d.cluster.suspects[g.tried],
	}.decide(g, e)
	if next.verdict == keep || next.verdict == moveIfConnected && g.batch.Abandoned() {
		return false
	}
	// A new deadline is always the latest one. After deadlinePassed and tailPostponed, the caller appends the group.
	if e == keyReserved || e == sendByPassed && next.deadline != g.deadline {
		at := slices.Index(d.active, g)
		d.active = append(slices.Delete(d.active, at, at+1), g)
	}
	g.timing = next.timing
	// Unless proposeLater is set, a core may own the request, so Until must not even be read.
	if next.proposeLater != 0 && g.request.Until != 0 {
		g.request.Until += next.proposeLater
	}
	return true
}

// SetBusy records whether a node, which may be this one, has a core with large work.
func (r *Router) SetBusy(node katakv.NodeID, busy bool) {
	r.deadlines.busy = slices.DeleteFunc(r.deadlines.busy, func(id katakv.NodeID) bool { return id == node })
	if busy {
		r.deadlines.busy = append(r.deadlines.busy, node)
	}
}

// EndOvertime forgets all reports of large work, so that no request delays the shutdown of this node.
func (r *Router) EndOvertime() { r.deadlines.busy = nil }

// allowedOvertime returns how much overtime requests may have now.
func (d *deadlines) allowedOvertime() time.Duration {
	lives := func(id katakv.NodeID) bool { return d.cluster.topology.Node(id) != nil && !d.cluster.suspects[id] }
	if slices.ContainsFunc(d.busy, lives) {
		return maxOvertime + d.scriptTime()
	}
	return 0
}

// scriptTime returns how long a script may hold up a request.
func (d *deadlines) scriptTime() time.Duration {
	if m := d.cluster.topology.Map; m != nil {
		return m.Settings.ScriptTimeLimit()
	}
	return 0
}

// healthy reports whether no node is suspected, and this one is below the overload limit.
func (d *deadlines) healthy() bool {
	return len(d.cluster.suspects) == 0 && d.admission.clients <= fewClients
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
	if !known || g.request.Until == 0 || g.early > 1 || r.leavesTimingToLeader(g) {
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
	// acceptTime is how long after a pause the node may still accept connections that were opened during it.
	acceptTime = time.Second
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

// Awaited reports whether a client or peer still waits for the answer to a request that a local core has.
func (r *Router) Awaited(request *replica.Request) bool {
	g := request.Caller.(*group)
	return g.state == submitted && !g.batch.Abandoned()
}
