package standbynode

import (
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// Fence keeps strong reads of several keys consistent on a standby cluster. The standby applies each cut (a consistent
// point of the primary cluster) shard by shard, so such a read must run between two cuts: see [standby.Fence].
type Fence struct {
	Host    Host
	Timeout time.Duration // of a request
}

// hasFence reports whether the cluster may be applying cuts of a primary.
func hasFence(m *placement.Map) bool {
	return m != nil && (m.Settings.Follow != "" || m.Settings.FollowSince != 0)
}

// Needed reports whether a batch must go through [Fence.Run]: the cluster is a standby, and the batch asks for strong
// reads and may touch several keys. It could then see a half-applied cut of the primary cluster. Commands on the whole
// keyspace do not count. They may outlast the time between two cuts, so only their snapshot is taken there.
func (f *Fence) Needed(batch *router.Batch) bool {
	if !hasFence(f.Host.Topology().Map) || batch.Read.Level != katakv.LevelStrong || batch.Meta {
		return false
	}
	if batch.Waits() { // a standby rejects blocking writes
		op := &batch.Calls[0].Operation
		return !op.Writes() && op.NumKeys() > 1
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

// Run executes a batch on a standby cluster by calling run, and retries if replicated changes (a cut of the primary
// cluster) were applied meanwhile. So the replies never show a half-applied cut. If no attempt succeeds in time, the
// batch is rejected.
func (f *Fence) Run(ctx context.Context, batch *router.Batch, run func(context.Context, *router.Batch)) {
	if !batch.Waits() {
		f.runBetweenCuts(ctx, batch, run)
		return
	}
	// A blocking XREAD outlasts cuts. So it waits without the fence, and once it has found entries, reads again with
	// the fence. By then ids have replaced its $.
	call := &batch.Calls[0]
	wait, began := call.Operation.Wait, clock.Monotonic()
	for {
		run(ctx, batch)
		if call.Reply.NoElements() || call.Reply.Err != nil {
			return
		}
		call.Operation.Wait, call.Reply = wait.Briefly(), command.Reply{}
		f.runBetweenCuts(ctx, batch, run)
		if !call.Reply.NoElements() {
			return
		}
		call.Operation.Wait = wait.After(clock.Monotonic() - began) // a cut has deleted the entries
	}
}

// runBetweenCuts is [Fence.Run] for a batch that ends soon.
func (f *Fence) runBetweenCuts(ctx context.Context, batch *router.Batch, run func(context.Context, *router.Batch)) {
	calls := slices.Clone(batch.Calls)
	var atomic router.Atomic
	if batch.Atomic != nil {
		atomic = *batch.Atomic
	}
	mayWrite := slices.ContainsFunc(calls, func(c router.Call) bool { return c.Operation.Writes() })
	_, err := standby.ReadBetweenCuts(f.Reader(ctx), mayWrite, func() {
		// run stores its results in the batch, so each attempt starts from the saved original.
		if copy(batch.Calls, calls); batch.Atomic != nil {
			*batch.Atomic = atomic
		}
		run(ctx, new(*batch))
	})
	if err != nil {
		batch.Refuse(err)
	}
}

// BetweenCuts calls read until no cut of the primary cluster was applied meanwhile.
func (f *Fence) BetweenCuts(ctx context.Context, read func()) *katakv.Error {
	_, err := standby.ReadBetweenCuts(f.Reader(ctx), false, read)
	return err
}

// fenceReader is the [standby.FenceReader] of one request.
type fenceReader struct {
	host     Host
	ctx      context.Context
	deadline time.Duration
}

// Reader returns the fence for one request.
func (f *Fence) Reader(ctx context.Context) standby.FenceReader {
	return fenceReader{f.Host, ctx, clock.Monotonic() + f.Timeout}
}

// Fence reads the fence: a key whose value changes whenever the standby applies a cut of the primary cluster. The fence
// is empty in a cluster that is no standby.
func (r fenceReader) Fence() (standby.Fence, *katakv.Error) {
	if !hasFence(r.host.Topology().Map) {
		return "", nil
	}
	calls := r.host.Ask(r.ctx, standby.ReadFence())
	return standby.Fence(calls[0].Reply.Bulk), calls[0].Reply.Err
}

// Pause sleeps before the next attempt of a fenced read. It returns false at once if the request was canceled or is
// past its deadline.
func (r fenceReader) Pause(d time.Duration) bool {
	if r.ctx.Err() != nil || clock.Monotonic() > r.deadline {
		return false
	}
	<-clock.After(d)
	return true
}
