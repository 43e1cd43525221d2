package mapchange

import (
	"context"
	"errors"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// maxAttempts limits how often a change is planned again after losing to concurrent ones. One change wins each round,
// so this many clients can change the same user at once.
const maxAttempts = 256

// ErrNotReceived is the error for a committed change that has not reached the local node.
var ErrNotReceived = katakv.Errorf(katakv.CodeUnknown, "the change is committed, but this node has not received it: "+
	"retry, and check the node's log and disk if this persists")

// Plan returns the change to make to the current map. If the change is valid only for exactly that map, it sets
// [placement.Change.Epoch].
type Plan func(current *placement.Map) (placement.Change, error)

// Result describes a committed change.
type Result struct {
	// Change was planned on Before.
	Change placement.Change
	Before *placement.Map
	// Epoch is that of a map that includes the change.
	Epoch katakv.Epoch
}

// Changed is false if the map already was as the change wanted it.
func (r *Result) Changed() bool { return r.Epoch > r.Before.Epoch }

// Commit plans a change on the current map and commits it. It plans again whenever a concurrent change invalidates the
// plan. An error comes from plan, or is a [*katakv.Error] whose code says whether the change may have taken effect.
func Commit(ctx context.Context, n Node, plan Plan) (Result, error) {
	m, err := Current(ctx, n)
	for attempt := 1; err == nil; attempt++ {
		result := Result{Before: m, Epoch: m.Epoch}
		if result.Change, err = plan(m); err != nil {
			break
		}
		if m.BelowMinLevel() && !result.Change.LeadsToMinLevel() {
			return Result{}, m.MinLevelError(n.Topology().Self)
		}
		_, refusal := m.Apply(result.Change)
		if errors.Is(refusal, placement.ErrNoChange) {
			return result, nil
		} else if refusal != nil {
			return Result{}, m.Refusal(refusal)
		}
		reply := propose(ctx, n, result.Change, m.Epoch)
		failure := reply.Err
		if failure == nil {
			result.Epoch = katakv.Epoch(reply.Int)
			return result, nil
		}
		if attempt == maxAttempts || failure.Code != katakv.CodeOvertaken && failure.Code != katakv.CodeInvalid {
			return Result{}, failure
		}
		// The leader has refused a change that is valid on this node's map. A retry helps only if there is a newer map.
		if m, err = Current(ctx, n); err == nil && m.Epoch == result.Before.Epoch {
			err = failure
		}
	}
	return Result{}, err
}

// propose sends a change of the cluster map, planned at an epoch, to the meta shard. If the outcome is unknown because
// the leader was lost, it retries once, but only a conditional change. An unconditional one could be applied twice, and
// undo another change in between.
func propose(ctx context.Context, n Node, change placement.Change, planned katakv.Epoch) command.Reply {
	first := send(ctx, n, change)
	if !unknown(first) || change.Epoch == 0 && change.ChangeUsers == nil {
		return first
	}
	// If the first attempt took effect, the epoch has risen and the second is refused. So a refusal leaves the outcome
	// unknown.
	change.Epoch = planned
	if second := send(ctx, n, change); second.Err == nil {
		return second
	}
	return first
}
