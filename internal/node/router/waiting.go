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
// XREAD with the id $ waits for entries that come after those of now. The router first asks for the ids of now, and
// puts them in place of $, so that the next leader goes on where this one stopped.

// forEver is the end of a wait without a timeout.
const forEver = time.Duration(math.MaxInt64)

// Waits reports whether a batch is a single operation that waits for elements.
func (b *Batch) Waits() bool { return len(b.Calls) == 1 && b.Calls[0].Operation.Wait != nil }

// origin identifies a forward of a peer that waits here.
type origin struct {
	node katakv.NodeID
	id   uint64
}

// beginWait records until when a group waits for elements, if its operation does.
func (r *Router) beginWait(g *group) {
	if len(g.request.Operations) != 1 || g.request.Operations[0].Wait == nil {
		return
	}
	g.waits, g.waitsUntil = true, forEver
	if timeout := g.request.Operations[0].Wait.Timeout; timeout > 0 && timeout < forEver-r.now {
		g.waitsUntil = r.now + timeout
	}
	if g.batch == nil {
		r.waiting[origin{g.origin, g.originID}] = g
		return
	}
	g.batch.waiting, g.named = g, g.request.Operations[0].Idempotent != nil
	g.sendBy = g.waitsUntil
	if op := g.request.Operations[0]; op.Wait.AfterLastID {
		g.asksFor, g.request.Operations[0] = &op, stream.AskLastIDs(&op)
	}
	g.setWaitEnd()
}

// setWaitEnd tells the leader when the wait of a client's group ends, if that is known. The question for the last ids
// gets no such deadline: it does not wait for elements, so the leader would refuse it when the time is over.
func (g *group) setWaitEnd() {
	g.request.Until = 0
	if wait := g.request.Operations[0].Wait; wait != nil && g.batch.Received != 0 && g.waitsUntil != forEver {
		g.request.Until = g.batch.Received + wait.Timeout
	}
}

// learnLastIDs handles the answer to the question for the last ids of streams, and sends the XREAD itself with those in
// place of $. It returns false if the group has not asked, or the reply is an error, which is the client's answer then.
func (r *Router) learnLastIDs(g *group, replies []command.Reply) bool {
	if g.asksFor == nil || replies[0].Kind == command.ReplyError {
		return false
	}
	r.admission.loads.end(g, false)
	g.request.Operations = []command.Operation{stream.WithLastIDs(g.asksFor, &replies[0])}
	g.batch.Calls[0].Operation = g.request.Operations[0] // so that the caller can repeat the read
	g.began = true
	if g.asksFor = nil; g.unblocked {
		r.answerCalls(g, []command.Reply{{Kind: command.ReplyNilArray}})
		return true
	}
	g.setWaitEnd()
	r.route(g)
	return true
}

// earliest is how much too early the end of a wait may be answered.
const earliest = 10 * time.Millisecond

// endedEarly reports whether a leader has ended a wait before its timeout. That happens if the probe that told the
// leader's clock was slow: the next attempt uses a newer probe, and later ones set no deadline. A reply that the shard
// has stored under a request id is final: it may belong to an earlier attempt, and would be the same again. Once a
// client waits for a stream, it goes on waiting if another type of value takes the stream's place.
func (r *Router) endedEarly(g *group, replies []command.Reply) bool {
	if g.began && replies[0].WrongType() {
		replies[0] = command.Reply{Kind: command.ReplyNilArray}
	}
	if !g.waits || g.unblocked || !replies[0].NoElements() || r.now >= g.waitsUntil-earliest {
		return false
	}
	if idempotent := g.request.Operations[0].Idempotent; idempotent != nil && idempotent.MayHaveOtherAttempts() {
		return false
	}
	g.early++
	return true
}

// recordWaited handles a leader's refusal of a group that was blocked there until index. That leader had no stored
// reply, so the time in which the request id makes a retry safe starts anew.
func (d *deadlines) recordWaited(g *group, index katakv.Index) {
	if index != 0 && g.waits && g.doubtful {
		g.sendBy = min(g.waitsUntil, *d.now+g.safeTime())
	}
}

// answerExpiredWait answers a group whose wait has ended while there was no leader: there was no element for it. It
// returns false if an earlier attempt may have received one.
func (r *Router) answerExpiredWait(g *group) bool {
	if !g.waits || g.doubtful || g.named {
		return false
	}
	r.answerCalls(g, []command.Reply{{Kind: command.ReplyNilArray}})
	return true
}

// Cancel ends the wait of a batch whose client has disconnected. The leader is told, so that it gives no elements to
// that client.
func (r *Router) Cancel(now time.Duration, b *Batch) {
	r.now = now
	g := b.waiting
	if g == nil || g.state == answered {
		return
	}
	r.endWait(g)
	r.fail(g, katakv.Errorf(katakv.CodeClusterDown,
		"the client disconnected, or the node is shutting down; nothing was changed"))
}

// ErrUnblocked is the cause of a context that ends a client's wait while the client is still connected: see
// [Router.Unblock].
var ErrUnblocked = errors.New("the client was unblocked")

// longOver is the deadline of a group that waits for elements no longer: a leader answers it at once.
const longOver time.Duration = 1

// Unblock ends the wait of a batch as if its timeout were over. The batch is answered only after the leader has
// answered, because the leader may have given it an element meanwhile.
func (r *Router) Unblock(now time.Duration, b *Batch) {
	r.now = now
	g := b.waiting
	if g == nil || g.state == answered {
		return
	}
	g.unblocked, g.waitsUntil = true, now+r.deadlines.timeout
	g.sendBy = min(g.sendBy, g.waitsUntil)
	if g.state != waiting {
		r.endWait(g)
	} else if !r.answerExpiredWait(g) {
		g.request.Until = longOver
	}
}

// refusedUnblocked handles the refusal of a group whose wait was ended by Unblock, and reports whether that was all. If
// an earlier attempt may have been given an element, the group is sent again: the next answer comes at once.
func (r *Router) refusedUnblocked(g *group, err *katakv.Error) bool {
	if (err.Code != katakv.CodeUnknown || !g.writes) && r.answerExpiredWait(g) {
		return true
	}
	g.request.Until = longOver
	if err.Code != katakv.CodeClusterDown {
		return false
	}
	r.route(g)
	return true
}

// endWait tells the leader that a group no longer waits.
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

// endForward ends the wait of a peer's forward. The shard's leader then answers the forward.
func (r *Router) endForward(o origin) {
	switch g := r.waiting[o]; {
	case g == nil:
	case g.request.Searches(): // it stops once it is not [Router.Awaited]
		r.fail(g, errGone)
	default:
		r.endWait(g)
	}
}
