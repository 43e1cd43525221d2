package node

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/archiving"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// control is the goroutine that drives the cluster's controller and the search for restore points, until the node
// stops. Both are state machines that act only while this node leads the meta shard. They are stepped after each tick,
// new cluster map and finished task. Tasks' callbacks run here too, so the state machines need no lock.
func (n *Node) control() {
	ticks := n.Doze.NewTicker(reactor.ControlInterval)
	defer ticks.Stop()
	c := reactor.Controller{Reactor: n.reactor}
	moments := reactor.Cuts{Reactor: n.reactor, Wanted: archiving.WantsCuts, Found: n.Archive.FoundCut}
	for {
		select {
		case <-n.ctx.Done():
			return
		case done := <-n.tasks:
			done()
		case <-n.newMap:
		case <-ticks.Next():
		}
		c.Look()
		moments.Look()
	}
}

// Run executes a task, a batch that the node itself sends, on a new goroutine so that the caller does not block. It
// then passes the task's Done callback to [Node.control], because only that goroutine may touch the controller's state.
func (h host) Run(e *reactor.Task) {
	h.group.Start(func() {
		h.execute(h.ctx, &e.Batch)
		h.logTask(e)
		if e.Done == nil {
			return
		}
		select {
		case h.tasks <- e.Done:
		case <-h.ctx.Done():
		}
	})
}

// logTask logs the outcome of each call in a task that the node itself has sent. A task either proposes changes of the
// cluster map, one for each call, or has no Changes and sends requests to shards' leaders. Failures are only logged,
// because the controller retries them.
func (n *Node) logTask(e *reactor.Task) {
	for i := range e.Batch.Calls {
		call := &e.Batch.Calls[i]
		switch err := call.Reply.Err; {
		case len(e.Changes) == 0 && err == nil:
		case len(e.Changes) == 0 && internode.IsAudit(&call.Operation):
			n.cfg.Logger.Warn("cannot start an audit; retrying", "shard", call.Operation.Shard(), "error", err)
		case len(e.Changes) == 0:
			n.cfg.Logger.Debug("cannot query a shard's leader", "shard", call.Operation.Shard(), "error", err)
		case err != nil && err.Code == katakv.CodeOvertaken:
			n.cfg.Logger.Debug("a controller step was superseded", "step", e.Changes[i].String(), "error", err)
		case err != nil:
			n.cfg.Logger.Warn("a controller step failed; retrying", "step", e.Changes[i].String(), "error", err)
		default:
			n.cfg.Logger.Debug("controller step committed", "step", e.Changes[i].String())
		}
	}
}
