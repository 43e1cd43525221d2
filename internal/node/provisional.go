package node

import (
	"context"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/router"
)

// Confirmer returns [router.Provisional.Confirm] on this node, or nil with [SyncEverySecond]. Pipelines would gain
// nothing then, and WAITAOF would miss their provisional writes.
func (n *Node) Confirmer() func(context.Context, *router.Provisional) *katakv.Error {
	if n.cfg.Sync == SyncEverySecond {
		return nil
	}
	return n.confirm
}

func (n *Node) confirm(ctx context.Context, p *router.Provisional) *katakv.Error {
	return p.Confirm(func(barrier router.Batch) { n.readOrRoute(ctx, &barrier) })
}

// endProvisional prepares a batch that reads the applied state: it waits for the provisional writes before it. If that
// fails, it refuses the batch and returns false.
func (n *Node) endProvisional(ctx context.Context, batch *router.Batch) (ok bool) {
	if err := n.confirm(ctx, batch.Provisional); err != nil {
		batch.Refuse(err)
		return false
	}
	batch.Provisional = nil
	return true
}

// hasUncachedScripts reports whether a script of the batch may have to be looked up.
func (n *Node) hasUncachedScripts(batch *router.Batch) bool {
	_, cached := n.scripts.PrepareCached(batch.Calls)
	return !cached
}

// execute fills in the replies of a batch, provisionally if it allows that and the shard can.
func (n *Node) execute(ctx context.Context, batch router.Batch) {
	run := func(b router.Batch) { n.readOrRoute(ctx, &b) }
	if batch.Provisional == nil || !batch.TryProvisional(run) && n.endProvisional(ctx, &batch) {
		n.readOrRoute(ctx, &batch)
	}
}

// routeInline is [Node.route] for a provisional batch. It also runs the pass that answers it, if the core is free.
func (n *Node) routeInline(ctx context.Context, w *waiter) {
	defer panics.Fatal() // the core belongs to all clients
	shard, _ := n.Topology().ShardAt(0)
	r := n.backend.Load().runnerFor(shard.ID, nil)
	r.evaluate(func() { n.route(ctx, w) }, heldAlarms{})
}
