package node

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/ops/standby/link"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// promoteTimeout is how long a promotion may wait for the standby's own nodes, besides the pause for late writes.
const promoteTimeout = 15 * time.Second

// FollowAccess is how this node authenticates to the primary of its cluster.
type FollowAccess = link.Access

// following holds the node's replicator, which is built on first use.
type following struct {
	once       sync.Once
	replicator *link.Replicator
}

// Replicator returns what replicates the cluster's primary, and changes the cluster's role.
func (n *Node) Replicator() *link.Replicator {
	n.following.once.Do(func() {
		n.following.replicator = link.New(link.Config{
			Node: standbyNode{n}, Access: n.cfg.Follow, Logger: n.cfg.Logger,
			KeyCopyRate: int64(n.cfg.SnapshotBytesPerSecond), KeyCopyPause: n.keyCopyPause(),
		})
	})
	return n.following.replicator
}

// keyCopyPause is how long a node that copies keys with the importer may still write after it has lost that task: until
// it notices, and its last writes are proposed or given up.
func (n *Node) keyCopyPause() time.Duration {
	return 2*time.Second + router.ProposeTimeout(n.cfg.RequestTimeout)
}

// follow replicates the cluster's primary, if it has one, until the node stops.
func (n *Node) follow() { n.Replicator().Run(n.ctx) }

// Follows returns the progress of replication, or nil if the cluster is no standby.
func (n *Node) Follows() *link.Status { return n.Replicator().Status() }

// standbyCluster returns the cluster as package standby uses it.
func (n *Node) standbyCluster(ctx context.Context) standby.Cluster {
	return n.Replicator().Cluster(ctx)
}

// standbyNode is the node as its replicator sees it.
type standbyNode struct{ *Node }

// Map implements [link.Node].
func (n standbyNode) Map() *placement.Map { return n.Topology().Map }

// LeadsMeta implements [link.Node].
func (n standbyNode) LeadsMeta() bool { return n.leadsMeta() }

// Ask implements [link.Node].
func (n standbyNode) Ask(ctx context.Context, operations []command.Operation) []command.Reply {
	replies := make([]command.Reply, len(operations))
	for i, answer := range n.Node.Ask(ctx, operations...) {
		replies[i] = answer.Reply
	}
	return replies
}

// CurrentMap implements [link.Node].
func (n standbyNode) CurrentMap(ctx context.Context) (*placement.Map, error) {
	return mapchange.Current(ctx, n.Node)
}

// Commit implements [link.Node].
func (n standbyNode) Commit(
	ctx context.Context, plan func(*placement.Map) (placement.Change, error),
) (katakv.Epoch, error) {
	result, err := mapchange.Commit(ctx, n.Node, plan)
	if err == nil && result.Changed() {
		n.cfg.Logger.Info("replication has changed the cluster", "change", result.Change.String())
	}
	return result.Epoch, err
}

// Administer implements [link.Node].
func (n standbyNode) Administer(ctx context.Context, c placement.Change) error {
	return n.Change(ctx, c)
}

// Source implements [link.Node].
func (n standbyNode) Source(ctx context.Context) standby.Source { return n.standbySource(ctx) }

// LastSlot implements [link.Node].
func (n standbyNode) LastSlot(s katakv.Slot) katakv.Slot {
	shard, _ := n.Topology().ShardAt(s)
	return shard.Slots.Last
}

var errNotPromoted = katakv.Errorf(katakv.CodeUnknown,
	"the cluster follows no other one, but does not take writes yet: use 'katakv set follow=none' again")

// becomeFirst completes the promotion that the map of an epoch has begun, and opens the cluster for writes. It
// continues if the client goes away.
func (n *Node) becomeFirst(epoch katakv.Epoch) error {
	ctx, cancel := context.WithTimeout(n.ctx, promoteTimeout+n.keyCopyPause())
	defer cancel()
	status, err := n.Replicator().ReadStatus(ctx, standby.LinkOf(n.Topology().Map))
	if err == nil && status.Patches { // standby.Promote stops a node that still replicates
		n.awaitBriefly(ctx, epoch)
	} else { // nothing fences the importer's writes
		if !n.awaitKnown(ctx, epoch, n.silent) {
			return errNotPromoted
		}
		pause := router.ProposeTimeout(n.cfg.RequestTimeout)
		if !n.allKnow(epoch, nil) {
			pause = n.keyCopyPause()
		}
		if clock.Sleep(ctx, pause) != nil {
			return errNotPromoted
		}
	}
	return n.openAfterPromotion()
}

// openAfterPromotion applies the last cut and admits writes. A faulty node must not fail a disaster recovery: until it
// has the map, it only rejects writes.
func (n *Node) openAfterPromotion() error {
	opened, err := n.commitChange(n.ctx, placement.Change{SetReadOnly: &placement.SetReadOnly{}})
	if err != nil {
		return err
	}
	if err := n.AwaitEpoch(n.ctx, opened.Epoch); err != nil {
		if n.Topology().Map.Epoch < opened.Epoch {
			return err
		}
		n.cfg.Logger.Warn("the cluster is promoted, but some nodes still reject writes: repair or stop them",
			"nodes", n.nodesBehind(opened.Epoch, n.silent()))
	}
	return nil
}
