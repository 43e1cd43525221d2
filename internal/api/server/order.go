package server

import (
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// order returns the ordering guarantee for the connection's pipelined commands. Order across shards needs cross-shard
// transactions, and applies only on the plain port, by the setting pipeline-order.
func (c *conn) order(topology *router.Topology) router.Order {
	switch setting := topology.Map.Settings.PipelineOrder; {
	case !c.allowsCrossSlot(topology):
		return router.Unordered
	case c.server.clustered(), setting == placement.PipelinePerShard:
		return router.OrderPerShard
	case setting == placement.PipelineStrict:
		return router.OrderStrict
	}
	return router.OrderExceptBulk
}

// hasEffectNow reports whether a command outside a batch writes or publishes, and is not only queued.
func (c *conn) hasEffectNow(spec *command.Spec) bool {
	return !c.transaction.open && spec.Flags&(command.SpecWrite|command.SpecPublishes) != 0
}

// overtakesFailedWrite reports whether a batch must be refused. Package pipeline keeps the order within a batch, and
// the session that between batches.
func (c *conn) overtakesFailedWrite(batch *router.Batch) bool {
	return c.session.RefusesWrites() && batch.Order.AcrossShards() && router.AnyWrites(batch.Calls)
}

// recordFailure tells the session if a write among answered calls has failed.
func (c *conn) recordFailure(calls []router.Call, order router.Order) {
	if order.AcrossShards() && pipeline.Interrupted(calls) {
		c.session.WriteFailed()
	}
}
