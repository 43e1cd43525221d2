package node

import (
	"context"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/executor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

// Confirm is [router.Provisional.Confirm] on this node. With [SyncEverySecond] the writes are then in the log, but not
// yet synced.
func (n *Node) Confirm(ctx context.Context, p *router.Provisional, keys kv.KeyFilter) *katakv.Error {
	return p.Confirm(keys, func(barrier router.Batch) { n.readOrRoute(ctx, &barrier) })
}

// prepareScripts is [scriptsource.Cache.Prepare] for a batch. Its lookups read the applied state, so they first wait
// for any provisional SCRIPT LOAD.
func (n *Node) prepareScripts(ctx context.Context, batch *router.Batch) (found, read bool, err *katakv.Error) {
	if batch.Provisional.Pending() {
		if found, cached := n.scripts.PrepareCached(batch.Calls); cached {
			return found, false, nil
		}
		isScript := func(database uint8, _ []byte) bool { return database == slot.Scripts }
		if err := n.Confirm(ctx, batch.Provisional, isScript); err != nil {
			return false, false, err
		}
	}
	return n.scripts.Prepare(ctx, batch.Calls)
}

// execute fills in the replies of a batch, provisionally if it allows that and the shard can.
func (n *Node) execute(ctx context.Context, batch *router.Batch) {
	if batch.Provisional == nil {
		n.readOrRoute(ctx, batch)
		return
	}
	n.executeProvisional(ctx, batch)
}

// executeProvisional is [Node.execute] for a batch that accepts provisional replies.
func (n *Node) executeProvisional(ctx context.Context, original *router.Batch) {
	batch := *original // Execute may change it
	batch.Execute(func(b router.Batch) { n.readOrRoute(ctx, &b) })
}

// tryExecutor is [router.Batch.TryProvisional] for a batch that needs the executor.
func (n *Node) tryExecutor(batch router.Batch) (answered bool) {
	if batch.Provisional.SkipsExecutor {
		return false
	}
	if n.awaitExecutor(batch); batch.Atomic.Err != executor.ErrNeedsSync {
		return true
	}
	batch.Provisional.SkipsExecutor, batch.Atomic.Err = true, nil
	for i := range batch.Calls {
		batch.Calls[i].Reply = command.Reply{}
	}
	return false
}

// routeInline is [Node.route] for a provisional batch. It also runs the pass that answers it, if the core is free.
func (n *Node) routeInline(ctx context.Context, w *waiter) {
	defer panics.Fatal() // the core belongs to all clients
	shard, _ := n.Topology().ShardAt(0)
	r := n.backend.Load().runnerFor(shard.ID, nil)
	r.evaluate(func() { n.route(ctx, w) }, heldAlarms{})
}
