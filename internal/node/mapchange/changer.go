package mapchange

import (
	"context"
	"log/slog"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/placement"
)

// Config configures a [Changer].
type Config struct {
	Node    Node
	Reactor *reactor.Reactor
	Logger  *slog.Logger
	// Admit makes the checks that need more than the cluster map.
	Admit func(context.Context, *placement.Change) error
	// Promote completes the promotion of a standby, which the map of an epoch has begun.
	Promote func(katakv.Epoch) error
	// Failing reports whether the node has failed.
	Failing func() bool
}

// Changer makes operators' changes, and waits until the nodes enforce them.
type Changer struct {
	ctx context.Context // ends when the node begins to stop
	cfg Config

	enforcement
	// joinsAdmitted, unless nil, is closed once nodes may join. It is set before the node starts.
	joinsAdmitted chan struct{}
}

// New returns the changer of a node.
func New(ctx context.Context, cfg Config) *Changer { return &Changer{ctx: ctx, cfg: cfg} }

// HoldJoins makes requests to join through this node wait until admit is called. Call it before the node starts.
func (x *Changer) HoldJoins() (admit func()) {
	x.joinsAdmitted = make(chan struct{})
	return func() { close(x.joinsAdmitted) }
}

// awaitAdmission waits briefly for the end of [Changer.HoldJoins]. A refused node asks again.
func (x *Changer) awaitAdmission() error {
	if x.joinsAdmitted == nil || !clock.SleepUnless(x.joinsAdmitted, BriefWait) {
		return nil
	}
	return katakv.Errorf(katakv.CodeTryAgain, "the first node is still applying its configuration")
}

// Change checks a change against the current cluster map, commits it, and waits until it is in force. For an error that
// is a *katakv.Error, the code says whether the change may still take effect.
func (x *Changer) Change(ctx context.Context, c placement.Change) error {
	result, err := x.Commit(ctx, c)
	if err != nil {
		return err
	}
	return x.awaitChange(ctx, &result)
}

// Commit checks an operator's change against the current cluster map and commits it. Unlike Change, it does not wait
// until the nodes enforce it. It logs the change, unless every node does so when it adopts the new map.
func (x *Changer) Commit(ctx context.Context, c placement.Change) (Result, error) {
	if c.AddNode != nil {
		if err := x.awaitAdmission(); err != nil {
			return Result{}, err
		}
	}
	result, err := Commit(ctx, x.cfg.Node, func(*placement.Map) (placement.Change, error) {
		return c, x.cfg.Admit(ctx, &c)
	})
	if err == nil && result.Changed() && !loggedByAll(&c) {
		x.cfg.Logger.Info("cluster change committed", "change", c.String())
	}
	return result, err
}

// awaitChange waits until a committed change of the cluster map is in force, so that it can be acknowledged to the
// operator. By default, every reachable node must confirm the new map. Some kinds of change need more, and some less.
func (x *Changer) awaitChange(ctx context.Context, r *Result) error {
	switch c := &r.Change; {
	case c.SetReadOnly != nil && c.SetReadOnly.ReadOnly:
		return x.awaitReadOnly(ctx, r.Epoch)
	case c.SetFollow != nil && c.SetFollow.Follow == "" && r.Before.Settings.FollowSince != 0:
		// This also completes a promotion that was interrupted before the cluster accepted writes.
		if _, err := Await(x.ctx, x.cfg.Node, r.Epoch); err != nil {
			return ErrNotReceived
		}
		return x.cfg.Promote(r.Epoch)
	case c.AddNode != nil, c.UpdateNode != nil:
		// No client waits for these, and a joining node cannot confirm a map before it gets the reply.
		_, err := Await(ctx, x.cfg.Node, r.Epoch)
		return err
	case c.SetNodeState != nil: // a node that cannot store the map must not prevent its own replacement
		x.AwaitBriefly(ctx, r.Epoch)
		return x.awaitEpochExcept(ctx, r.Epoch, c.SetNodeState.ID)
	case c.SetMaster != nil:
		x.AwaitBriefly(ctx, r.Epoch)
		// A hung Sentinel master must not block the failover that replaces it.
		return x.awaitEpochExcept(ctx, r.Epoch, r.Before.Master().ID)
	case c.RemoveNode != nil && c.RemoveNode.ID == x.cfg.Node.Topology().Self, // peers no longer talk to this node
		// These only start background work. Nodes confirm them slowly in a large cluster: see ClientAwaits.
		c.BeginMove != nil, c.CancelMove != nil, c.SplitShard != nil, c.SplitShards != nil, c.SetLeader != nil:
		x.AwaitBriefly(ctx, r.Epoch)
		return nil
	}
	return x.AwaitEpoch(ctx, r.Epoch)
}
