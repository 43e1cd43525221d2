package router

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// Order says in which order the calls of a batch take effect. Package pipeline divides such a batch into stages that
// the router can execute. Calls on one shard always keep their order.
type Order uint8

// The orders, from the weakest to the strongest.
const (
	// Unordered runs shards in parallel, and lets each execute its share of a write such as MSET independently.
	Unordered Order = iota
	// OrderPerShard also runs shards in parallel, but each command on several slots is atomic.
	OrderPerShard
	// OrderStrict keeps the order of all calls.
	OrderStrict
)

// AcrossShards reports whether calls on different shards keep their order.
func (o Order) AcrossShards() bool { return o == OrderStrict }

var (
	errPostponed = katakv.Errorf(katakv.CodeNoRoom, "the command must wait for those before it: send it again")
	errDivided   = katakv.Errorf(katakv.CodeUnknown,
		"the shard lost its leader and was split; the write may or may not have taken effect: read before you retry")
)

// Postpone marks a call as not executed yet.
func (c *Call) Postpone() { c.Reply = command.ErrorReply(errPostponed) }

// Postponed reports whether a call was not executed, and must be sent again after the calls before it.
func (c *Call) Postponed() bool {
	return c.Reply.Kind == command.ReplyError && c.Reply.Err.Code == katakv.CodeNoRoom
}

// serialCalls returns the leading calls of a [Batch.Serial] batch that belong to one shard, and marks the others for
// resending. There are others only if the shard was split after the batch was planned. Sent to both shards at once, the
// calls could take effect out of order.
func (t *Topology) serialCalls(calls []Call) []Call {
	n := t.inFirstShard(len(calls), func(i int) *command.Operation { return &calls[i].Operation })
	for i := n; i < len(calls); i++ {
		calls[i].Postpone()
	}
	return calls[:n]
}

// keepSerial preserves the order of a pipeline whose shard was split while its request waited. The request keeps the
// leading operations that belong to one shard, and the others are marked for resending by the caller. If an earlier
// attempt may have executed them, they fail with an unknown outcome instead.
func (r *Router) keepSerial(g *group) {
	ops := g.request.Operations
	n := r.cluster.topology.inFirstShard(len(ops), func(i int) *command.Operation { return &ops[i] })
	for _, p := range g.fragments[n:] {
		call := &g.batch.Calls[p.call]
		if call.Postpone(); g.doubtful {
			call.Reply = command.ErrorReply(errDivided)
		}
	}
	g.fragments, g.request.Operations = g.fragments[:n], ops[:n]
}

// inFirstShard returns how many leading operations belong to the shard of the first one.
func (t *Topology) inFirstShard(count int, operation func(int) *command.Operation) int {
	first, _ := t.ShardAt(operation(0).Slot())
	for i := 1; i < count; i++ {
		if t.shardOfKeys(operation(i)) != first {
			return i
		}
	}
	return count
}
