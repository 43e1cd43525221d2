package router

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// A command on a very large collection holds the cores of its shard's replicas for seconds, and through locks it delays
// other shards too. That is no failure. So while a live node reports such work, requests get overtime: they wait beyond
// the request timeout. That also holds if another node has failed, when every quorum may need the busy one.

// maxOvertime is the overtime after which a request gets no more. It is several times what the largest commands take.
// The time that a script may take is added.
const maxOvertime = 30 * time.Second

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
	if m := d.cluster.topology.Map; m != nil && m.FeatureLevel >= feature.LongScripts {
		return m.Settings.ScriptTimeLimit()
	}
	return 0
}

// grantOvertime extends a request's deadline to one request timeout from now, and reports whether it did. It does so
// only while a live node reports large work, such as deleting a huge collection, and up to maxOvertime.
// The caller must then move the group to the end of d.active. The time in which writes may be proposed does not change.
func (d *deadlines) grantOvertime(g *group) bool {
	if g.overtime >= d.allowedOvertime() || d.cluster.suspects[g.tried] || g.doubtful || g.takesRestorePoint() {
		return false
	}
	if b := g.batch; b != nil && (b.Meta || b.Client != nil && b.Client.Gone()) {
		return false
	}
	g.overtime += *d.now + d.timeout - g.deadline
	g.deadline = *d.now + d.timeout
	return true
}

// startOf returns the time from which a group's request timeout counts.
func (d *deadlines) startOf(g *group) time.Duration { return g.deadline - g.overtime - d.timeout }

// allowSendUntil reports whether a request that no leader has accepted may still be sent until sendBy. That requires
// graceTime for its answer before its deadline, because a write that times out in flight has an unknown outcome. If
// necessary and allowed, it extends the deadline with overtime.
func (d *deadlines) allowSendUntil(g *group, sendBy time.Duration) bool {
	answerBy := sendBy + graceTime
	switch age := answerBy - d.startOf(g); {
	case age > d.timeout && !g.maySendLate(age):
		return false
	case answerBy <= g.deadline:
		return true
	case answerBy > *d.now+d.timeout || !d.grantOvertime(g):
		return false
	}
	d.moveToEnd(g)
	return true
}

// maySendLate reports whether a request may be sent at an age above the request timeout. Shards remember request ids
// and aborted transactions only for a limited time, so a late request with a client's id could be executed twice, and a
// late prepare could be accepted after its abort. The router's own ids have no earlier attempt that could be forgotten.
func (g *group) maySendLate(age time.Duration) bool {
	if request := g.batch.request; request != nil && request.Transaction != nil {
		return request.Transaction.Idempotent == nil && age <= txn.AnswerTime
	}
	hasID := func(op command.Operation) bool { return op.Idempotent != nil }
	return g.identified || !slices.ContainsFunc(g.request.Operations, hasID)
}
