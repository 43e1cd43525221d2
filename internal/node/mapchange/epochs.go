package mapchange

import (
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/liveness"
)

const (
	// adoptTimeout is how long a reachable node may take to fetch and store a cluster map.
	adoptTimeout = 5 * time.Second
	// BriefWait is how long a healthy node takes at most to adopt a map.
	BriefWait = time.Second
	// ConfirmInterval is how often to check the gossip while waiting for other nodes.
	ConfirmInterval = 5 * time.Millisecond
)

// AwaitEpoch waits until every reachable node serves its clients with the cluster map of an epoch, or a newer one.
// Nodes report their epoch in gossip. A node that this one suspects is unreachable, so a failure delays the call only
// until it is detected. The error has [katakv.CodeUnknown], and names the nodes that were still behind after a timeout
// or when ctx ended.
func (x *Changer) AwaitEpoch(ctx context.Context, epoch katakv.Epoch) error {
	return x.awaitEpochExcept(ctx, epoch)
}

// awaitEpochExcept polls the gossip until every node that is neither suspected nor ignored has confirmed the cluster
// map of an epoch. After a timeout or cancellation it returns [katakv.CodeUnknown]: the change is committed, but may
// not be in force everywhere.
func (x *Changer) awaitEpochExcept(ctx context.Context, epoch katakv.Epoch, ignored ...katakv.NodeID) error {
	deadline := clock.Monotonic() + adoptTimeout + reactor.GossipDelay(x.cfg.Node.Topology().Map)
	var detection time.Duration // extends the deadline, so that a failed node is suspected first
	for {
		behind := x.NodesBehind(epoch, slices.Concat(x.Silent(), ignored))
		if len(behind) == 0 {
			return nil
		}
		detection = max(detection, x.cfg.Reactor.ExtendIfDelayed(liveness.DefaultTimeout))
		if ctx.Err() != nil || x.ctx.Err() != nil || clock.Monotonic() > deadline+detection {
			return katakv.Errorf(katakv.CodeUnknown, "the change is committed, but nodes %v have not confirmed it: "+
				"retry, and check their logs and disks if this persists", behind)
		}
		// Nodes that share no shard with this one are probed only on demand.
		x.cfg.Reactor.Watch(func(w *liveness.Watch) { w.StartProbing(clock.Boot(), behind) })
		<-clock.After(ConfirmInterval)
	}
}

// AwaitBriefly gives the reachable nodes up to BriefWait to get the map of an epoch.
func (x *Changer) AwaitBriefly(ctx context.Context, epoch katakv.Epoch) {
	ctx, cancel := context.WithTimeout(ctx, BriefWait)
	defer cancel()
	x.AwaitKnown(ctx, epoch, x.Silent)
}

// AwaitKnown waits until all nodes have the map of an epoch, and returns false if ctx ends first. The function but
// returns the nodes to ignore.
func (x *Changer) AwaitKnown(ctx context.Context, epoch katakv.Epoch, but func() []katakv.NodeID) bool {
	return clock.Poll(ctx, ConfirmInterval, func() bool { return x.AllKnow(epoch, but()) })
}

// AllKnow reports whether all nodes but some have the map of an epoch, or a newer one.
func (x *Changer) AllKnow(epoch katakv.Epoch, but []katakv.NodeID) bool {
	return len(x.NodesBehind(epoch, but)) == 0
}

// Silent returns the nodes that this node's failure detector suspects.
func (x *Changer) Silent() []katakv.NodeID {
	silent, _ := x.cfg.Reactor.PeerStates()
	return silent
}

// NodesBehind returns the nodes that have not confirmed the cluster map of an epoch or a newer one, except for the
// ignored peers. Peers confirm a map in their gossip. This node is included until it enforces the map.
func (x *Changer) NodesBehind(epoch katakv.Epoch, ignored []katakv.NodeID) []katakv.NodeID {
	t := x.cfg.Node.Topology()
	behind := slices.DeleteFunc(t.Map.Others(t.Self), func(id katakv.NodeID) bool {
		gossip := x.cfg.Reactor.LastGossip(id)
		return gossip != nil && gossip.Epoch >= epoch || slices.Contains(ignored, id)
	})
	if x.Confirmed(t.Map) < epoch {
		behind = append(behind, t.Self)
	}
	return behind
}

// ClientAwaits reports whether two cluster maps differ by a change whose client waits in [Changer.AwaitEpoch] for all
// nodes to confirm it. The node then gossips its new epoch at once. This affects only latency: other epochs are
// reported within [reactor.GossipDelay], which saves messages during a rebalance.
func ClientAwaits(before, now *placement.Map) bool {
	stateChanged := func(was placement.Node) bool {
		node := now.Node(was.ID)
		return node == nil || node.State != was.State
	}
	return before.Settings != now.Settings || before.Affinity.Master != now.Affinity.Master ||
		!sameUsers(before, now) || slices.ContainsFunc(before.Nodes, stateChanged)
}

// CatchUp waits until a restarted node has the newest cluster map of the peers that it can reach. Call it before
// serving clients, who would otherwise get the users and settings from before the node went down. It needs no
// quorum, and gives up after adoptTimeout.
func (x *Changer) CatchUp(ctx context.Context) {
	for deadline := clock.Monotonic() + adoptTimeout; ctx.Err() == nil && !x.cfg.Failing(); {
		t, silent := x.cfg.Node.Topology(), x.Silent()
		if t.Map == nil {
			return
		}
		pending := slices.DeleteFunc(t.Map.Others(t.Self), func(id katakv.NodeID) bool {
			gossip := x.cfg.Reactor.LastGossip(id)
			return gossip != nil && gossip.Epoch <= t.Map.Epoch || slices.Contains(silent, id) ||
				t.Map.Node(id).State == placement.NodeDead
		})
		if len(pending) == 0 {
			return
		}
		if clock.Monotonic() > deadline {
			x.cfg.Logger.Warn("serving clients with users and settings that may be outdated: "+
				"some nodes have not sent their cluster map", "nodes", pending)
			return
		}
		<-clock.After(ConfirmInterval)
	}
}
