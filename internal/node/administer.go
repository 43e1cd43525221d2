package node

import (
	"context"

	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/placement"
)

// Change checks a change against the current cluster map, commits it, and waits until it is in force. For an error that
// is a *katakv.Error, the code says whether the change may still take effect.
func (n *Node) Change(ctx context.Context, c placement.Change) error {
	result, err := n.commitChange(ctx, c)
	if err != nil {
		return err
	}
	return n.awaitChange(ctx, &result)
}

// commitChange is Change without the wait.
func (n *Node) commitChange(ctx context.Context, c placement.Change) (mapchange.Result, error) {
	result, err := mapchange.Commit(ctx, n, func(*placement.Map) (placement.Change, error) {
		for _, step := range c.Steps() {
			if err := n.admitChange(ctx, &step); err != nil {
				return c, err
			}
		}
		return c, n.Replicator().Admit(ctx, &c)
	})
	if err == nil && result.Changed() && !loggedByAll(&c) {
		n.cfg.Logger.Info("the cluster was changed as asked", "change", c.String())
	}
	return result, err
}

// admitChange makes the checks of a setting that need more than the cluster map.
func (n *Node) admitChange(ctx context.Context, c *placement.Change) error {
	switch {
	case c.SetPlainDatabase0 != nil:
		return n.checkPlainDatabase0(ctx, c.SetPlainDatabase0.Database)
	case c.SetArchive != nil:
		return n.checkArchive(ctx, c.SetArchive.Archive)
	case c.SetFeedStreams != nil:
		return n.checkFeedStreams(ctx, c.SetFeedStreams.FeedStreams)
	}
	return nil
}

// awaitChange waits until a committed change is in force.
func (n *Node) awaitChange(ctx context.Context, r *mapchange.Result) error {
	switch c := &r.Change; {
	case c.SetReadOnly != nil && c.SetReadOnly.ReadOnly:
		return n.awaitClosed(ctx, r.Epoch)
	case c.SetFollow != nil && c.SetFollow.Follow == "" && r.Before.Settings.FollowSince != 0:
		// This also completes a promotion that was interrupted before the cluster accepted writes.
		if _, err := mapchange.Await(n.ctx, n, r.Epoch); err != nil {
			return mapchange.ErrNotReceived
		}
		return n.becomeFirst(r.Epoch)
	case c.AddNode != nil, c.UpdateNode != nil:
		// No client waits for these, and a joining node cannot confirm a map before it gets the reply.
		_, err := mapchange.Await(ctx, n, r.Epoch)
		return err
	case c.SetNodeState != nil: // a node that cannot store the map must not prevent its own replacement
		n.awaitBriefly(ctx, r.Epoch)
		return n.awaitEpochExcept(ctx, r.Epoch, c.SetNodeState.ID)
	case c.SetMaster != nil:
		n.awaitBriefly(ctx, r.Epoch)
		return n.awaitEpochExcept(ctx, r.Epoch, r.Before.Master().ID)
	case c.RemoveNode != nil && c.RemoveNode.ID == n.Topology().Self, // peers no longer talk to this node
		// These only start background work. Nodes confirm them slowly in a large cluster: see clientAwaits.
		c.BeginMove != nil, c.CancelMove != nil, c.SplitShard != nil, c.SplitShards != nil, c.SetLeader != nil:
		n.awaitBriefly(ctx, r.Epoch)
		return nil
	}
	return n.AwaitEpoch(ctx, r.Epoch)
}
