package node

import (
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/cuts"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// A standby applies a cut shard by shard. Strong reads of several keys run between two cuts: see [standby.Fence].

// hasFence reports whether the cluster may be applying cuts of a primary.
func (n *Node) hasFence() bool {
	m := n.Topology().Map
	return m != nil && (m.Settings.Follow != "" || m.Settings.FollowSince != 0) &&
		m.FeatureLevel >= feature.Level11
}

// needsFence reports whether a batch must be executed by runFenced: its commands together may read several keys. Those
// on the whole keyspace do not count. They are not atomic on a primary either, and may take longer than a cut lasts.
func (n *Node) needsFence(batch *router.Batch) bool {
	if !n.hasFence() || batch.Read.Level != katakv.LevelStrong || batch.Meta || batch.Waits() {
		return false
	}
	keys := 0
	for i := range batch.Calls {
		op := &batch.Calls[i].Operation
		if keys += op.NumKeys(); keys > 1 || pipeline.MayUseOtherKeys(op) || txn.Of(op) != nil {
			return true
		}
	}
	return batch.Atomic != nil
}

// runFenced executes a batch with run, and again if a cut was applied meanwhile.
func (n *Node) runFenced(ctx context.Context, batch router.Batch, run func(context.Context, router.Batch)) {
	calls := slices.Clone(batch.Calls)
	var atomic router.Atomic
	if batch.Atomic != nil {
		atomic = *batch.Atomic
	}
	mayWrite := slices.ContainsFunc(calls, func(c router.Call) bool { return c.Operation.Writes() })
	_, err := standby.ReadBetweenCuts(n.fenceReader(ctx), mayWrite, func() {
		if copy(batch.Calls, calls); batch.Atomic != nil {
			*batch.Atomic = atomic
		}
		run(ctx, batch)
	})
	if err != nil {
		batch.Refuse(err)
	}
}

// betweenCuts reports whether a restore point of this cluster has no part of a primary's cut.
func (n *Node) betweenCuts(ctx context.Context, point cuts.Cut) bool {
	return !n.hasFence() ||
		standby.WasOpenAt(point, &n.standbyCluster(ctx).Ask([]command.Operation{standby.ReadFenceRecord()})[0])
}

// fenceReader is the [standby.FenceReader] of one request.
type fenceReader struct {
	node     *Node
	ctx      context.Context
	deadline time.Duration
}

func (n *Node) fenceReader(ctx context.Context) fenceReader {
	return fenceReader{n, ctx, clock.Monotonic() + n.cfg.RequestTimeout}
}

// Fence returns the fence, which is empty in a cluster that is no standby.
func (r fenceReader) Fence() (standby.Fence, *katakv.Error) {
	if !r.node.hasFence() {
		return "", nil
	}
	calls := r.node.Ask(r.ctx, standby.ReadFence())
	return standby.Fence(calls[0].Reply.Bulk), calls[0].Reply.Err
}

// Pause implements [standby.FenceReader].
func (r fenceReader) Pause(d time.Duration) bool {
	if r.ctx.Err() != nil || clock.Monotonic() > r.deadline {
		return false
	}
	<-clock.After(d)
	return true
}
