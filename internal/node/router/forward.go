package router

import (
	"cmp"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
)

// send forwards the operations for one shard (a group) to another node, whose answer comes to ForwardReply. Some writes
// first get request ids, so that they can be retried if that node fails.
func (r *Router) send(g *group, node katakv.NodeID) {
	g.state, g.tried = forwarded, node
	r.admission.loads.begin(g, node)
	r.nextForward++
	r.addRequestIDs(g)
	// Each attempt has its own forward id, so a late answer to an earlier one finds nothing in r.forwards. The request
	// ids stay the same in all attempts.
	g.forward = r.nextForward
	r.forwards[g.forward] = g
	r.trace.beginLeg(g, journey.Forwarded)
	r.out.Frames = append(r.out.Frames, Frame{To: node, Message: &wire.Forward{
		ID: g.forward, Shard: g.request.Shard, Epoch: r.cluster.topology.Map.Epoch,
		Read: g.request.Read, Index: cmp.Or(g.request.Index, r.deadlineAt(g, node)), Operations: g.request.Operations,
		Journey: g.request.Leg != nil, Waited: g.request.Waited,
	}})
}

// Unsent handles a message that did not fit into the transport's queue. A forwarded request is parked and routed again
// later. An answer to a peer, or the cancellation of a blocking command, is kept and resent at the next Tick.
func (r *Router) Unsent(f Frame) {
	// A forward without operations cancels a blocking command, and has the id of that command's forward.
	if m, ok := f.Message.(*wire.Forward); !ok || len(m.Operations) == 0 {
		r.unsent.keep(f, r.now, r.deadlines.timeout)
	} else if g := r.takeForward(m.ID); g != nil {
		// The frame never left this node, so a write needs no request id to be sent again.
		r.park(g)
	}
}

// LimitUnsent limits the answers to reads that are kept until the transport has capacity for them. One answer is always
// kept, whatever its size. Zero means [katakv.MaxValueBytes].
func (r *Router) LimitUnsent(bytes int) { r.unsent.maxBytes = cmp.Or(bytes, katakv.MaxValueBytes) }

// unsentFrames holds the answers and cancellations that did not fit into the transport's queue. Peers depend on them: a
// leader that misses the cancellation of a blocking command gives elements to a client that has disconnected.
type unsentFrames struct {
	frames []Frame
	// readBytes is the size of the answers to reads, and maxBytes its limit.
	readBytes, maxBytes int
}

// keep stores a message that the transport has refused, so that the next Tick offers it again, for timeout at most. To
// bound memory, the answer to a read is replaced by a small retryable error if it has expired or exceeds
// the limit. Other messages are dropped when they expire.
func (u *unsentFrames) keep(f Frame, now, timeout time.Duration) {
	f.until = cmp.Or(f.until, now+timeout)
	over := now >= f.until
	if m, ok := f.Message.(*wire.ForwardReply); ok && f.reads && m.Err == nil {
		size := 0
		for i := range m.Replies {
			size += m.Replies[i].Bytes()
		}
		if over || u.readBytes > 0 && u.readBytes+size > u.maxBytes {
			// A read can be repeated, so a small refusal takes the place of its answer.
			f.until = now + timeout
			f.Message = &wire.ForwardReply{ID: m.ID, Journey: m.Journey, Err: katakv.Errorf(katakv.CodeTryAgain,
				"too many large replies are queued for this node: retry")}
		} else {
			u.readBytes += size
		}
	} else if over {
		return // the peer has given up, or accepts nothing
	}
	u.frames = append(u.frames, f)
}

// Clogged reports whether large answers wait for capacity in the transport. Then the node should not produce more of
// them yet.
func (r *Router) Clogged() bool {
	const cloggedShare = 8 // of the limit, which leaves room for the answers that are under way
	return r.unsent.readBytes > r.unsent.maxBytes/cloggedShare
}

// PeerDown handles the loss of the connection that carries forwarded requests to and from a node. Requests sent to it
// may or may not have arrived, so they are retried where that is safe, and otherwise fail with an unknown outcome. The
// blocking commands and long reads that the node has sent here are canceled: if it is alive, it resends them.
func (r *Router) PeerDown(node katakv.NodeID) {
	lost := katakv.Errorf(katakv.CodeUnknown,
		"the connection to node %v was lost; the write may or may not take effect: read before you retry", node)
	for _, g := range r.deadlines.active {
		if g.waits() && g.batch == nil && g.origin == node {
			r.endWait(g)
			continue
		}
		switch {
		case g.state == forwarded && g.tried == node:
			delete(r.forwards, g.forward)
			// A long read starts over at another node, so its deadline may be extended even while it is parked.
			g.readsAnew = !g.writes && g.extended > 0
			r.refused(g, lost)
		case g.state == submitted && g.batch == nil && g.origin == node && !g.writes && g.mayReadMuch():
			r.fail(g, katakv.Errorf(katakv.CodeTryAgain, "the connection to node %v was lost: retry", r.cluster.self))
		}
	}
}

// takeForward removes and returns the request that waits for the answer to a forward. It returns nil if the request has
// been answered or resent meanwhile.
func (r *Router) takeForward(id uint64) *group {
	g := r.forwards[id]
	delete(r.forwards, id)
	if g == nil || g.state != forwarded {
		return nil
	}
	return g
}

// Forward handles a request that a peer has forwarded to this node. The operations are executed here or refused, and
// never forwarded again, so that they cannot circle between nodes. A message without operations cancels the earlier
// blocking command or search with the same id.
func (r *Router) Forward(now time.Duration, from katakv.NodeID, m *wire.Forward) {
	r.now = now
	if len(m.Operations) == 0 {
		r.endForward(origin{from, m.ID})
		return
	}
	// The count of client traffic keeps the node from going idle.
	r.countTaken(&m.Operations[0])
	g := &group{
		request: replica.Request{Shard: m.Shard, Operations: m.Operations, Waited: m.Waited},
		origin:  from, originID: m.ID, timing: timing{deadline: now + r.deadlines.timeout},
		ids: noIDs, // only the peer's router may retry it
	}
	g.request.Caller, g.writes = g, g.request.Writes()
	if !g.writes && m.Read.Anywhere() {
		g.request.Read, g.request.Index = m.Read, m.Index
	}
	r.trace.forward(g, m)
	// Blocking commands and searches are registered in r.waiting, where a cancellation from the peer finds them.
	r.beginWait(g)
	if g.request.Searches() {
		r.waiting[origin{from, m.ID}] = g
	}
	if g.writes || g.waits() {
		// For writes and blocking commands, the field Index carries the deadline by this node's clock.
		g.request.Until = time.Duration(m.Index)
	}
	r.deadlines.add(g)
	r.route(g)
}

// ForwardReply handles a peer's answer to a request that this node has forwarded. It passes the replies to the client's
// batch, or treats an error as a refusal, which may lead to a retry. Either way the peer has one request less in
// flight, so batches that admission control has queued may start.
func (r *Router) ForwardReply(now time.Duration, from katakv.NodeID, m *wire.ForwardReply) {
	r.now = now
	g := r.takeForward(m.ID)
	if g != nil {
		r.trace.reply(g, m)
	}
	switch {
	case g == nil: // a late answer: the request has timed out or was resent
	case m.Err != nil:
		if m.Err.Leader != 0 {
			r.useLeaderHint(g.request.Shard, m.Err.Leader)
		}
		r.refusedAt(g, m.Index, m.Err)
	case len(m.Replies) != len(g.request.Operations):
		r.refused(g, katakv.Errorf(katakv.CodeUnknown, "node %v answered %d of %d operations: look at its log",
			from, len(m.Replies), len(g.request.Operations)))
	// The replies were the streams' last ids for an XREAD with $, which learnLastIDs has continued.
	case r.learnLastIDs(g, m.Replies):
	case r.endedEarly(g, m.Replies):
		r.refused(g, katakv.Errorf(katakv.CodeTryAgain, "node %v ended the wait before its timeout: retry", from))
	default:
		g.served = katakv.Served{Shard: g.request.Shard, Index: m.Index, Node: from, Level: m.Consistency, Age: m.Age}
		r.answerCalls(g, m.Replies)
	}
	r.releaseHeld()
}

func (r *Router) answerForward(g *group, reply *wire.ForwardReply) {
	reply.Journey = r.trace.report(g)
	r.endGroup(g)
	reply.ID = g.originID
	r.out.Frames = append(r.out.Frames, Frame{To: g.origin, Message: reply, reads: !g.writes})
}
