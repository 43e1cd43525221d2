package router

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// A leader answers only the first operations of a pipeline if their changes or replies exhaust the capacity of one
// entry or answer, and postpones the others. Those are then sent again, as a group of their own. If the replies are
// large, the caller does that instead, once it has passed them on.

// MaxKeptReplyBytes is the size of a pipeline's replies from which they are passed on before its rest runs. No
// reservation covers them until then, and each connection may have so many.
const MaxKeptReplyBytes = 512 << 10

// restOf returns a new request for the tail of a pipeline that the leader has not executed, because the earlier
// operations filled a log entry or a response. It returns nil if there is no such tail, or if the batch's caller must
// resend it, for example after delivering large replies.
func (r *Router) restOf(g *group, replies []command.Reply) *group {
	done := slices.IndexFunc(replies, func(reply command.Reply) bool {
		return reply.Kind == command.ReplyError && reply.Err.Code == katakv.CodeNoRoom
	})
	if done <= 0 || !g.writes {
		return nil
	}
	if replies[done-1].LacksSlots() && g.batch.Order != Unordered && g.batch.Mode == Forward {
		return nil // the caller first repeats that command across shards
	}
	if replies[done].NeedsLongRead() {
		return nil // the caller separates that read from the later writes
	}
	if g.batch.Order.AcrossShards() && slices.ContainsFunc(replies[:done], refusedForSpace) {
		return nil // the disk may have space by now, so the caller must skip the writes that would overtake that one
	}
	rest := *g
	for i := range replies[:done] {
		rest.replyBytes += replies[i].Bytes()
	}
	if rest.replyBytes > MaxKeptReplyBytes {
		return nil
	}
	if r.leavesRestToProbe(g) {
		for i := done; i < len(replies); i++ {
			replies[i] = command.ErrorReply(errNeedsProbe)
		}
		return nil
	}
	if !r.stalledForNobody(g) { // the pipeline makes progress
		rest.staleAt = r.now + StaleTime
		g.batch.ReportProgress()
	}
	rest.request.Operations, rest.fragments = g.request.Operations[done:], g.fragments[done:]
	g.memory = groupMemory{} // the rest outlives g
	rest.writes = rest.request.Writes()
	// This resets the request and its routing state, and keeps its shard and operations.
	rest.take(&rest)
	rest.request.Caller, rest.load = &rest, nil
	r.deadlines.adjust(&rest, tailPostponed)
	return &rest
}

// leavesRestToProbe reports whether the caller must find out if the client still waits for the rest of a group. The
// caller sends whole calls again, and without the router's request ids. That rules out fragments, and operations that
// an earlier attempt may execute.
func (r *Router) leavesRestToProbe(g *group) bool {
	isFragment := func(p fragment) bool { return p.keys != nil }
	return g.batch.Probes && !g.doubtful && r.stalledForNobody(g) && !slices.ContainsFunc(g.fragments, isFragment)
}

func refusedForSpace(reply command.Reply) bool {
	return reply.Kind == command.ReplyError && reply.Err.Code == katakv.CodeReadOnly
}
