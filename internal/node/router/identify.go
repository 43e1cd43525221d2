package router

import "github.com/katakv/katakv/internal/store/command"

// Redis clients send no request ids, and many applications cannot handle the error -UNKNOWN: they lose a job, do it
// twice, or exit. So the router gives request ids of its own to the commands of which queues are made, when it forwards
// them to another node. If that node is lost, the router sends the command to the next leader, which has the stored
// reply. Other commands get none: to remember a SET costs a tenth of its CPU time and more, and its client may
// repeat it.
//
// The client's connection is not closed instead, as it is when a Redis server dies. ioredis, go-redis and newer
// versions of redis-py then send every write again by themselves, and an INCR counts twice without any error.
// Nor would it help RQ, whose worker exits if the connection breaks anywhere but while it waits for a job.

const (
	// maxIdentified is the number of operations of a pipeline up to which they get ids. Applications send jobs one by
	// one or in tens; thousands in one pipeline are an import, which ids would slow down.
	maxIdentified = 64
	// maxJobPipeline is the length of a pipeline up to which commands on collections get ids. Sidekiq adds a job by
	// SADD and LPUSH in one pipeline.
	maxJobPipeline = 4
)

// addRequestIDs gives request ids to a client's writes before they are forwarded to a shard's leader, so that the
// router can retry them if that leader fails, instead of reporting an unknown outcome. Ids cost CPU time, so only
// blocking commands and the operations that mayIdentify selects get them.
func (r *Router) addRequestIDs(g *group) {
	ops := g.request.Operations
	if !g.writes || g.batch.Mode != Forward || len(ops) > maxIdentified {
		return
	}
	// All operations get ids or none does, because a group is resent as a whole. A group that already has ids keeps
	// them: with new ones, the shard would not recognize the retry.
	for i := range ops {
		if ops[i].Idempotent != nil || !g.waits() && !mayIdentify(&ops[i], g) {
			return
		}
	}
	for i := range ops {
		ops[i].Idempotent = command.NodeIdempotent(r.cluster.self, r.nextForward)
		r.nextForward++ // ids are unique, and the forward has a number of its own
		// The shard must also remember what changes nothing: executed later, it might undo the writes after it.
		if len(ops) > 1 {
			ops[i].Idempotent = ops[i].Idempotent.Repeated()
		}
	}
	g.ids = routerIDs
}

// mayIdentify reports whether the router gives a forwarded write a request id, which makes a retry safe but costs CPU
// time. Scripts and transactions get one, because their own cost is higher. So do the commands of which job queues are
// made, alone or in a short pipeline. With [Batch.RetryWrites], all writes get ids. Reads never do: a repeated one
// would see the writes after it.
func mayIdentify(op *command.Operation, g *group) bool {
	length := len(g.request.Operations)
	switch {
	case !op.TakesRequestID(), !op.OneSlot() && !op.AnySlot:
		return false
	case op.MayHaveScripts(), op.AnySlot, g.batch.RetryWrites:
		return true
	case length == 1: // Sidekiq's SADD may arrive before its LPUSH, or belong to another shard
		return makesQueues(op) || op.Spec.Flags.Has(command.SpecAddsJob)
	}
	return length <= maxJobPipeline && (makesQueues(op) || op.Spec.Group == command.GroupSet)
}

// markDoubtful records that a write is resent although an earlier attempt may still take effect. That is safe only
// while the shard remembers the request id, so the time for finding a leader is shortened accordingly. If none is found
// in that time, the client is told that the outcome is unknown.
func (d *deadlines) markDoubtful(g *group) {
	g.doubtful = true
	d.adjust(g, outcomeUnknown)
	// The shard must now store the id even if the write changes nothing, since the earlier attempt may arrive later.
	if ops := g.request.Operations; g.ids == routerIDs {
		for i := range ops {
			ops[i].Idempotent = ops[i].Idempotent.Repeated()
		}
	}
}

// makesQueues reports whether applications build queues with such operations, as they do with scripts and
// transactions.
func makesQueues(op *command.Operation) bool {
	switch op.Spec.Group {
	case command.GroupList, command.GroupSortedSet, command.GroupStream:
		return true
	}
	return false
}
