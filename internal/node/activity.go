package node

import (
	"context"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// Activity returns the hub in which all client ports record their commands.
func (n *Node) Activity() *activity.Hub { return n.activity }

func newActivityHub(n *Node) *activity.Hub {
	return activity.New(activity.Config{
		Shards: uncounted{n},
		Send:   func(to katakv.NodeID, m wire.Message) bool { return n.transport.Send(to, m) },
		Go:     func(f func(context.Context)) bool { return n.group.Start(func() { f(n.ctx) }) },
	})
}

// uncounted executes operations that must not appear in the throughput and latency of clients.
type uncounted struct{ *Node }

// Run implements [activity.Shards].
func (u uncounted) Run(ctx context.Context, batch router.Batch) { u.execute(ctx, batch) }

// recordCrossShardScripts records the scripts whose declared keys are in several shards.
func (n *Node) recordCrossShardScripts(calls []router.Call) {
	for i := range calls {
		n.recordScripts(calls[i].Operation, false)
	}
}

// recordRefusedScripts records the scripts that their shard has refused because they use undeclared keys of another.
func (n *Node) recordRefusedScripts(calls []router.Call) {
	for i := range calls {
		if calls[i].Reply.LacksSlots() {
			n.recordScripts(calls[i].Operation, true)
		}
	}
}

// recordScripts takes a copy of the operation, because EachScript may rebuild it.
func (n *Node) recordScripts(op command.Operation, undeclared bool) {
	txn.EachScript(&op, func(script *command.Operation) {
		inOneShard := script.NumKeys() == 0 || n.Topology().InOneShard(script)
		if source, by := scripting.ScriptOf(script); by == scripting.BySource && inOneShard == undeclared {
			n.activity.RecordCrossShard(clock.Wall(), n.scripts.name(source), script, undeclared)
		}
	})
}
