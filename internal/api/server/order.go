package server

import (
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

// batchOrder is order for the calls of w. Writes with other commands between them are no bulk write.
func (c *conn) batchOrder(w *workspace) router.Order {
	if w.defers {
		return router.OrderStrict
	}
	return c.order(w.topology)
}

// skipsControl reports whether a command outside a batch is refused because it would overtake a failed write.
func (c *conn) skipsControl(spec *command.Spec) bool {
	return c.caller.Interrupted() && c.hasEffectNow(spec)
}

// hasEffectNow reports whether a command outside a batch writes or publishes, and is not only queued.
func (c *conn) hasEffectNow(spec *command.Spec) bool {
	return !c.transaction.open && spec.Flags&(command.SpecWrite|command.SpecPublishes) != 0
}

// endInterruption accepts writes again after a failed one, once no more input is waiting.
// Waiting input was sent before the client could know of the failure. Call it before the last replies are sent:
// whatever arrives afterwards may be a retry. drained says that the last read had left no input waiting.
func (c *conn) endInterruption(drained bool) {
	switch {
	case !c.caller.Interrupted():
	case c.hasMoreCommands():
		c.caller.EndRead(drained && !c.parser.Pending())
	default:
		c.caller.Resume()
	}
}

// hasMoreCommands reports whether input has arrived after the command that was parsed last.
func (c *conn) hasMoreCommands() bool { return c.parser.Pending() || c.hasUnreadInput() }

// hasUnreadInput reports whether input has arrived that the parser has not got yet.
func (c *conn) hasUnreadInput() bool {
	return !c.backlog.empty() || c.net.Buffered() || c.net.hasInput()
}
