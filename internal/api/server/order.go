package server

import (
	"time"

	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// Package pipeline keeps the order within a batch. But a pipeline may consist of several batches, so after a write has
// failed the connection also refuses the writes that the client has sent before it could know of the failure.

// maxInterruption limits for how long a connection refuses writes after a failed one. Usually it accepts them again as
// soon as all its input is answered, but a connection that many callers share may never be idle.
const maxInterruption = time.Second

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

// runInOrder executes a batch, unless its writes would overtake one of the pipeline that has failed. If one of its own
// writes fails where order across shards is guaranteed, the connection refuses further writes for a while.
func (c *conn) runInOrder(batch router.Batch, topology *router.Topology) {
	if c.interrupted() && anyWrites(batch.Calls) {
		batch.Refuse(pipeline.ErrSkipped)
		return
	}
	c.runBatch(batch, topology)
	c.recordFailures(batch.Calls, topology)
}

// recordFailures interrupts the pipeline if one of the calls is a failed write: the connection then refuses further
// writes, which would otherwise take effect without the one before them.
func (c *conn) recordFailures(calls []router.Call, topology *router.Topology) {
	if pipeline.Interrupted(calls) && c.order(topology).AcrossShards() {
		c.interruptedUntil = c.server.config.Now().Add(maxInterruption)
	}
}

// interrupted reports whether writes are refused because an earlier one has failed.
func (c *conn) interrupted() bool {
	return !c.interruptedUntil.IsZero() && c.server.config.Now().Before(c.interruptedUntil)
}

// skipsControl reports whether a command outside a batch is refused because it would overtake a failed write.
func (c *conn) skipsControl(spec *command.Spec) bool {
	return c.interrupted() && c.hasEffectNow(spec)
}

// hasEffectNow reports whether a command outside a batch writes or publishes, and is not only queued.
func (c *conn) hasEffectNow(spec *command.Spec) bool {
	return !c.transaction.open &&
		(spec.Flags.Has(command.SpecWrite) || spec.Name == "publish" || spec.Name == "spublish")
}

// endInterruption accepts writes again after a failed one, once no more input is waiting or maxInterruption has passed.
// Waiting input was sent before the client could know of the failure. Call it before the last replies are sent:
// whatever arrives afterwards may be a retry.
func (c *conn) endInterruption() {
	if c.interruptedUntil.IsZero() {
		return
	}
	if !c.interrupted() || !c.parser.Pending() && len(c.backlog.chunks) == 0 && !c.net.hasInput() {
		c.interruptedUntil = time.Time{}
	}
}
