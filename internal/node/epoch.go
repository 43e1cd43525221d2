package node

import (
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/machine"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/liveness"
)

// adoptTimeout is how long a reachable node may take to fetch and store a cluster map.
const adoptTimeout = 5 * time.Second

// AwaitEpoch waits until every reachable node serves its clients with the cluster map of an epoch, or a newer one.
// Nodes report their epoch in gossip. A node that this one suspects is unreachable, so a failure delays the call only
// until it is detected. The error has [katakv.CodeUnknown], and names the nodes that were still behind after a timeout
// or when ctx ended.
func (n *Node) AwaitEpoch(ctx context.Context, epoch katakv.Epoch) error {
	return n.awaitEpochExcept(ctx, epoch)
}

func (n *Node) awaitEpochExcept(ctx context.Context, epoch katakv.Epoch, ignored ...katakv.NodeID) error {
	deadline := clock.Monotonic() + adoptTimeout + machine.GossipDelay(n.Topology().Map)
	var detection time.Duration // extends the deadline, so that a failed node is suspected first
	for {
		behind := n.nodesBehind(epoch, slices.Concat(n.silent(), ignored))
		if len(behind) == 0 {
			return nil
		}
		detection = max(detection, n.machine.ExtendIfDelayed(liveness.DefaultTimeout))
		if ctx.Err() != nil || n.ctx.Err() != nil || clock.Monotonic() > deadline+detection {
			return katakv.Errorf(katakv.CodeUnknown, "the change is committed, but nodes %v have not confirmed it: "+
				"retry, and check their logs and disks if this persists", behind)
		}
		// Nodes that share no shard with this one are probed only on demand.
		n.machine.Watch(func(w *liveness.Watch) { w.Ask(clock.Boot(), behind) })
		<-clock.After(learnInterval)
	}
}

// nodesBehind returns the nodes, including this one, that are not known to have the map of an epoch or a newer one.
func (n *Node) nodesBehind(epoch katakv.Epoch, ignored []katakv.NodeID) []katakv.NodeID {
	t := n.Topology()
	behind := slices.DeleteFunc(t.Map.Others(t.Self), func(id katakv.NodeID) bool {
		gossip := n.machine.LastGossip(id)
		return gossip != nil && gossip.Epoch >= epoch || slices.Contains(ignored, id)
	})
	if n.enforcement.confirmed(t.Map) < epoch {
		behind = append(behind, t.Self)
	}
	return behind
}

// announceEpoch schedules gossip about a map that this node has just published. Earlier gossip may have read the
// previous epoch.
func (n *Node) announceEpoch(before, now *placement.Map) {
	if !clientAwaits(before, now) {
		n.machine.GossipSoon()
		return
	}
	n.machine.AnnounceEpoch(now.Epoch)
	notify(n.announced)
}

// clientAwaits reports whether two maps differ by a change whose client waits in [Node.AwaitEpoch]. This affects only
// latency: other epochs are reported within [machine.GossipDelay], which saves messages during a rebalance.
func clientAwaits(before, now *placement.Map) bool {
	sameUser := func(a, b placement.User) bool { return a.Name == b.Name && a.Changed == b.Changed }
	stateChanged := func(was placement.Node) bool {
		node := now.Node(was.ID)
		return node == nil || node.State != was.State
	}
	return before.Settings != now.Settings || before.Affinity.Master != now.Affinity.Master ||
		!slices.EqualFunc(before.Users, now.Users, sameUser) || slices.ContainsFunc(before.Nodes, stateChanged)
}

// CatchUp waits until a restarted node has the newest cluster map of the peers that it can reach. Call it between Start
// and serving clients, who would otherwise get the users and settings from before the node went down. It needs no
// quorum, and gives up after adoptTimeout.
func (n *Node) CatchUp(ctx context.Context) {
	for deadline := clock.Monotonic() + adoptTimeout; ctx.Err() == nil && !n.failing.Load(); {
		t, silent := n.Topology(), n.silent()
		if t.Map == nil {
			return
		}
		pending := slices.DeleteFunc(t.Map.Others(t.Self), func(id katakv.NodeID) bool {
			gossip := n.machine.LastGossip(id)
			return gossip != nil && gossip.Epoch <= t.Map.Epoch || slices.Contains(silent, id) ||
				t.Map.Node(id).State == placement.NodeDead
		})
		if len(pending) == 0 {
			return
		}
		if clock.Monotonic() > deadline {
			n.cfg.Logger.Warn("serving clients with users and settings that may be outdated: "+
				"some nodes have not sent their cluster map", "nodes", pending)
			return
		}
		<-clock.After(learnInterval)
	}
}
