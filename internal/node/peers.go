package node

import (
	"errors"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// announceInterval is how long a node waits before it tries again to change its addresses in the map.
	announceInterval = time.Second
	// adoptInterval is how long a node waits before it tries again to store a cluster map after a disk error.
	adoptInterval = time.Second
)

// Receive handles a message from a peer. transport calls it.
func (n *Node) Receive(from katakv.NodeID, message wire.Message) {
	if n.backend.Load() == nil {
		return
	}
	if n.receivePublished(from, message) || n.receiveEvictionHistory(from, message) {
		return
	}
	if g, ok := message.(*wire.Gossip); ok {
		if n.removed(from) {
			n.transport.Refresh(from) // it connected just before this node had the map without it
			return
		}
		n.noteAddress(from, g.Peer) // the map may have an old address until there is a majority
		if g.Clients.SentinelUsed {
			n.MarkSentinelUsed()
		}
	}
	n.machine.Receive(from, message)
}

// PeerUp is called by transport when a connection is established.
func (n *Node) PeerUp(node katakv.NodeID, class wire.Class) {
	if class == wire.ClassControl {
		n.machine.Connected(node)
	}
}

// PeerDown is called by transport when an established connection has broken.
func (n *Node) PeerDown(node katakv.NodeID, class wire.Class) {
	if class == wire.ClassBulk {
		n.senders.peerDown(node)
		n.receiver.peerDown(node)
	}
	n.machine.PeerDown(node, class)
}

// PeerRefused is called by transport when a node's address refuses connections.
func (n *Node) PeerRefused(node katakv.NodeID) {
	n.machine.Watch(func(w *liveness.Watch) { w.Refused(clock.Boot(), node) })
}

// mapChanged adopts a newer cluster map: on disk first, then everywhere in the node.
func (n *Node) mapChanged(encoded []byte) {
	clusterMap, err := placement.Decode(encoded)
	if err != nil {
		if !n.stopIfOutdated(err) {
			n.cfg.Logger.Error("ignored a cluster map that cannot be understood", "error", err)
		}
		return
	}
	n.group.Start(func() { n.adopt(clusterMap) })
}

func (n *Node) adopt(clusterMap *placement.Map) {
	n.noteFailover(clusterMap) // before the lock, whose holder may hang on the disk
	n.bootstrapMu.Lock()
	defer n.bootstrapMu.Unlock()
	before := n.Topology()
	if clusterMap.Continues == before.Map.Cluster {
		n.fail(outlived(clusterMap, before.Self, n.dir.Path()))
		return
	}
	if clusterMap.Cluster != before.Map.Cluster || clusterMap.Epoch <= before.Map.Epoch {
		return
	}
	if err := n.dir.SetMap(clusterMap); err != nil {
		// A start with an older map would miss the replicas that this one no longer names.
		n.cfg.Logger.Warn("could not write the new cluster map, and goes on with the old one: it is tried again; "+
			"look at the disk",
			"error", err)
		n.adoptLater(clusterMap)
		return
	}
	if err := checkMembership(clusterMap, before.Self, n.dir.Path()); err != nil {
		n.fail(err)
		return
	}
	enforce := n.enforcement.begin(before.Map, clusterMap)
	n.machine.SetMap(clusterMap)
	n.machine.Follow(before.Self, clusterMap)
	n.group.Start(func() {
		enforce()
		n.announceEpoch(before.Map, clusterMap)
	})
	n.refreshConnections(before.Map, clusterMap)
	n.signalMembersChanged()
	logChanges(n.cfg.Logger, before.Map, clusterMap)
	notify(n.newMap)
}

// adoptLater tries again to adopt a map after adoptInterval.
func (n *Node) adoptLater(clusterMap *placement.Map) {
	n.group.Start(func() {
		if clock.SleepUnless(n.group.Stopped(), adoptInterval) {
			n.adopt(clusterMap)
		}
	})
}

// refreshConnections closes connections to nodes that were removed or have another address.
func (n *Node) refreshConnections(before, now *placement.Map) {
	for i := range before.Nodes {
		old := &before.Nodes[i]
		node := now.Node(old.ID)
		if node == nil {
			n.moved.Delete(old.ID)
		}
		if node == nil || node.Addresses.Peer != old.Addresses.Peer {
			if node != nil {
				n.moved.CompareAndDelete(old.ID, node.Addresses.Peer)
			}
			n.transport.Refresh(old.ID)
		}
	}
}

// announce has this node's addresses, zone and supported feature level changed in the map, until the map is right.
func (n *Node) announce() {
	refused := false
	for {
		t := n.Topology()
		self, update := t.Map.Node(t.Self), placement.UpdateNode{
			ID: t.Self, Zone: n.cfg.Zone, Addresses: n.cfg.Advertised, FeatureLevel: katakv.MaxFeatureLevel,
		}
		if t.Map.FeatureLevel >= feature.Level12 {
			update.Sentinel = n.cfg.Sentinel
		}
		var err error
		switch {
		case self == nil:
			return
		case update.Changes(*self):
			err = n.Change(n.ctx, placement.Change{UpdateNode: &update})
		case self.Sentinel == n.cfg.Sentinel: // otherwise the feature level has yet to rise
			return
		}
		if coded, ok := errors.AsType[*katakv.Error](err); ok && coded.Code == katakv.CodeInvalid && !refused {
			refused = true // other errors end once there is a majority
			n.cfg.Logger.Warn("the cluster refused the new addresses of this node: clients are sent to the old ones",
				"error", err)
		}
		if clock.Sleep(n.ctx, announceInterval) != nil {
			return
		}
	}
}
