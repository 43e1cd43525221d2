package router

import (
	"errors"
	"math"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype/stream"
)

// Operations such as BLPOP, which wait for elements, wait at the shard's leader (replica/waiting.go). The router
// extends the deadlines of their groups meanwhile. If the leader is lost, they are sent to the next one. The old leader
// may have given them elements in an answer that was lost. So a forwarded operation that takes elements carries a
// request id, by which the next leader finds the stored reply.
//
// Only a leader can tell that the keys are empty. So a command whose timeout passes while no leader has it is not
// answered with nil. It waits for a leader for one more request timeout, and then fails like any other request.
//
// XREAD with the id $ waits for entries after the current last one. The router first queries the last ids, and puts
// them in place of $, so that the next leader continues where this one stopped.

// forever is the end of a wait without a timeout.
const forever = time.Duration(math.MaxInt64)

// Waits reports whether a batch is a single operation that waits for elements.
func (b *Batch) Waits() bool { return len(b.Calls) == 1 && b.Calls[0].Operation.Wait != nil }

// HasLeader reports whether the shard of a slot has a known leader that is not suspected. The router must have a map.
func (r *Router) HasLeader(s katakv.Slot) bool {
	shard, _ := r.cluster.topology.ShardAt(s)
	return r.cluster.liveLeader(shard.ID) != 0
}

// origin identifies a forward of a peer that waits here.
type origin struct {
	node katakv.NodeID
	id   uint64
}

// beginWait sets up a request that is a blocking command, such as BLPOP, and does nothing for others. It computes when
// the command times out, and registers it so that the client or the forwarding peer can cancel it. An XREAD with the id
// $ is first replaced by a query for the streams' last ids, so that a retry at another leader misses no entry.
func (r *Router) beginWait(g *group) {
	if len(g.request.Operations) != 1 || g.request.Operations[0].Wait == nil {
		return
	}
	g.wait, g.waitsUntil = blocked, forever
	if timeout := g.request.Operations[0].Wait.Timeout; timeout > 0 && timeout < forever-r.now {
		g.waitsUntil = r.now + timeout
	}
	if g.batch == nil {
		r.waiting[origin{g.origin, g.originID}] = g
		return
	}
	g.batch.waiting = g
	g.sendBy = g.seeksLeaderUntil(r.deadlines.timeout)
	if op := g.request.Operations[0]; op.Wait.AfterLastID {
		g.tailRead, g.request.Operations[0] = &op, stream.AskLastIDs(&op)
	}
	g.setWaitEnd()
}

// seeksLeaderUntil returns when a blocking command fails if no leader has it: a request timeout after its own timeout.
func (g *group) seeksLeaderUntil(timeout time.Duration) time.Duration {
	switch {
	case g.wait == unblocked: // waitsUntil includes the request timeout already
		return g.waitsUntil
	case g.waitsUntil > forever-timeout:
		return forever
	}
	return g.waitsUntil + timeout
}

// waitExpired reports whether a group is a blocking command whose timeout has passed. The query for the last ids that
// precedes XREAD does not count: see setWaitEnd.
func (g *group) waitExpired(now time.Duration) bool {
	return g.wait == blocked && now >= g.waitsUntil && g.request.Operations[0].Wait != nil
}

// setWaitEnd sets the time at which the leader ends a client's blocking command, if it has a timeout. The query for the
// last ids that precedes XREAD gets no such deadline: it does not block, so the leader would refuse it when the time is
// over.
func (g *group) setWaitEnd() {
	g.request.Until = 0
	if wait := g.request.Operations[0].Wait; wait != nil && g.batch.Received != 0 && g.waitsUntil != forever {
		g.request.Until = g.batch.Received + wait.Timeout
	}
}

// knowsLastIDs reports whether an XREAD with the id $ is past its query. From then on the client counts as blocked.
func (g *group) knowsLastIDs() bool { return g.tailRead != nil && g.request.Operations[0].Wait != nil }

// learnLastIDs continues a blocking XREAD with the id $, once the leader has reported the streams' last ids. It sends
// the XREAD with those ids in place of $, so that a retry at another leader misses no entry. It returns false if the
// request was no such query, or if the reply is an error, which then goes to the client.
func (r *Router) learnLastIDs(g *group, replies []command.Reply) bool {
	if g.tailRead == nil || g.knowsLastIDs() || replies[0].Kind == command.ReplyError {
		return false
	}
	r.admission.loads.end(g, false)
	g.request.Operations = []command.Operation{stream.WithLastIDs(g.tailRead, &replies[0])}
	g.batch.Calls[0].Operation = g.request.Operations[0] // so that the caller can repeat the read
	if g.wait == unblocked {
		r.answerCalls(g, []command.Reply{{Kind: command.ReplyNilArray}})
		return true
	}
	g.setWaitEnd()
	r.route(g)
	return true
}

// earlyMargin is by how much a leader may end a blocking command before its timeout without causing a retry.
const earlyMargin = 10 * time.Millisecond

// endedEarly reports whether a leader has answered a blocking command with nil before its timeout, so that it must be
// resent. That happens if the estimate of the leader's clock came from a slow probe. The next attempt uses a newer
// probe, and later ones set no deadline.
func (r *Router) endedEarly(g *group, replies []command.Reply) bool {
	// As in Redis, a blocked XREAD keeps waiting if a value of another type replaces its stream.
	if g.knowsLastIDs() && replies[0].WrongType() {
		replies[0] = command.Reply{Kind: command.ReplyNilArray}
	}
	if g.wait != blocked || !replies[0].NoElements() || r.now >= g.waitsUntil-earlyMargin {
		return false
	}
	// A reply that the shard has stored under a request id is final: it may belong to an earlier attempt, and a retry
	// would get it again.
	if g.storesTimeout() {
		return false
	}
	g.early++
	return true
}

// storesTimeout reports whether the leader stores the timeout of a blocking command under its request id.
func (g *group) storesTimeout() bool {
	idempotent := g.request.Operations[0].Idempotent
	return idempotent != nil && idempotent.MayHaveOtherAttempts()
}

// freshWait is for how long after its start a blocking command may be timed by the leader alone, which then ends it up
// to that much late.
const freshWait = time.Second

// leavesTimingToLeader reports whether a blocking command is forwarded without a deadline. A deadline is too early by
// the transit time of the probe that it rests on, and a timeout that the leader has stored cannot be corrected.
func (r *Router) leavesTimingToLeader(g *group) bool {
	if g.wait != blocked || g.waitsUntil == forever || !g.storesTimeout() {
		return false
	}
	wait := g.request.Operations[0].Wait
	return wait != nil && r.now-(g.waitsUntil-wait.Timeout) < freshWait
}

// answerUnblocked answers a blocking command with nil that Unblock has ended, and that no leader has. It returns false
// instead if an earlier attempt, by the router or under the client's request id, may have popped an element.
func (r *Router) answerUnblocked(g *group) bool {
	if g.doubtful || g.ids == clientIDs {
		return false
	}
	r.answerCalls(g, []command.Reply{{Kind: command.ReplyNilArray}})
	return true
}

// Cancel fails a blocking command, such as BLPOP, whose client has disconnected. It notifies the shard's leader, so
// that no element is popped for that client.
func (r *Router) Cancel(now time.Duration, b *Batch) {
	r.now = now
	g := b.waiting
	if g == nil || g.ended() {
		return
	}
	r.endWait(g)
	r.fail(g, katakv.Errorf(katakv.CodeClusterDown,
		"the client disconnected, or the node is shutting down; nothing was changed"))
}

// ErrUnblocked is the cause of a context that ends a client's wait while the client is still connected: see
// [Router.Unblock].
var ErrUnblocked = errors.New("the client was unblocked")

// pastDeadline is a deadline in the distant past, since zero means none. A leader answers a blocking command with it at
// once.
const pastDeadline time.Duration = 1

// Unblock ends a blocking command as if it had timed out, while its client stays connected. The reply comes only after
// the leader has answered, because the leader may have popped an element for the command meanwhile. A command that is
// at no leader is answered at once, unless an earlier attempt may have popped one. Then it is resent with an expired
// deadline.
func (r *Router) Unblock(now time.Duration, b *Batch) {
	r.now = now
	g := b.waiting
	if g == nil || g.ended() {
		return
	}
	g.wait = unblocked
	r.deadlines.adjust(g, clientUnblocked)
	if g.state != waiting {
		r.endWait(g)
		return
	}
	answered := r.answerUnblocked(g)
	if !answered {
		g.request.Until = pastDeadline
	}
}

// refusedUnblocked handles a leader's refusal of a blocking command that Unblock has ended. It answers with nil if no
// attempt can have popped an element. Otherwise the command must be resent to learn the outcome, with an expired
// deadline so that it does not block again. It returns false if the caller should apply its usual retry rules.
func (r *Router) refusedUnblocked(g *group, err *katakv.Error) bool {
	mayHavePopped := g.writes && err.Code == katakv.CodeUnknown
	if !mayHavePopped {
		answered := r.answerUnblocked(g)
		if answered {
			return true
		}
	}
	g.request.Until = pastDeadline
	if err.Code != katakv.CodeClusterDown {
		return false
	}
	r.route(g)
	return true
}

// endWait sends a cancellation for a blocking command or search to the local core or the peer that has it. For a peer,
// that is a forward with the same id and no operations. endWait does not answer the request.
func (r *Router) endWait(g *group) {
	switch g.state {
	case submitted:
		r.out.Submit = append(r.out.Submit, &replica.Request{Shard: g.request.Shard, Cancels: &g.request})
	case forwarded:
		r.out.Frames = append(r.out.Frames, Frame{
			To: g.tried, Message: &wire.Forward{ID: g.forward, Shard: g.request.Shard},
		})
	}
}

// endForward cancels a blocking command or search that a peer has forwarded here. A search fails at once. A blocking
// command is canceled in the core, which then answers it, because it may have popped an element meanwhile.
func (r *Router) endForward(o origin) {
	switch g := r.waiting[o]; {
	case g == nil:
	case g.request.Searches(): // it stops once it is not [Router.Awaited]
		r.fail(g, ErrGone)
	default:
		r.endWait(g)
	}
}
