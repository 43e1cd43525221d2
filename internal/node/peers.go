package node

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/node/membership"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/raft/wire"
)

// adoptInterval is how long a node waits before it tries again to store a cluster map after a disk error.
const adoptInterval = time.Second

// Receive dispatches a message from a peer to the component that handles its type. Raft messages, forwarded requests
// and all other types go to the reactor. Several components take their part of a gossip message first. The transport
// calls Receive, which drops all messages until this node is a member of a cluster.
func (n *Node) Receive(from katakv.NodeID, message wire.Message) {
	if n.backend.Load() == nil {
		return
	}
	switch m := message.(type) {
	case *wire.Publication, *wire.SubscriptionsRequest, *wire.Subscriptions, *wire.SubscriberCounts,
		*wire.SubscriberCountsAck, *wire.PublicationProbe, *wire.PublicationAck, *wire.PublicationsLost, *wire.Relayed:
		n.PubSub.Receive(from, m)
	case *wire.Activity:
		n.Activity.Receive(from, m)
	case *wire.SpoolPage:
		n.Spool.Receive(from, m)
	case *wire.IndexTransfer:
		n.receiveIndexTransfer(from, m)
	case *wire.WrittenRequest:
		n.Invalidations.ReportTo(from, m.Now)
	case *wire.WrittenReports:
		n.Invalidations.Tracking().Report(from, m.Reports, clock.Boot())
	case *wire.AccessStatsRequest, *wire.AccessStatsPage:
		n.accessStats.receive(from, m)
	case *wire.AccessReport:
		n.accesses.record(m)
	case *wire.Gossip:
		if n.Directory.Removed(from) {
			n.transport.Refresh(from) // it connected just before this node learned of its removal
			return
		}
		n.Directory.RecordAddress(from, m.Peer) // the map may have an old address until there is a majority
		n.Search.ReceiveGossip(m.Indexes)
		if m.Clients.SentinelUsed {
			n.Steering.MarkSentinelUsed()
		}
		n.reactor.Receive(from, m)
	default:
		n.reactor.Receive(from, m)
	}
}

// PeerUp is called by transport when a connection is established.
func (n *Node) PeerUp(node katakv.NodeID, class wire.Class) {
	if class == wire.ClassControl {
		n.reactor.Connected(node)
	}
}

// PeerDown is called by the transport when an established connection to a peer has broken. Raft snapshots and search
// indexes are copied over the bulk connection, so its loss is also reported to those transfers.
func (n *Node) PeerDown(node katakv.NodeID, class wire.Class) {
	if class == wire.ClassBulk {
		n.sender.PeerDown(node)
		n.lender.PeerDown(node)
		if m := n.backend.Load(); m != nil {
			m.indexes.PeerDown(node)
		}
	}
	n.reactor.PeerDown(node, class)
}

// PeerRefused is called by transport when a node's address refuses connections.
func (n *Node) PeerRefused(node katakv.NodeID) {
	n.reactor.Watch(func(w *liveness.Watch) { w.Refused(clock.Boot(), node) })
}

// peerReaddressed is called by the transport when a peer has restarted with another IP address. That matters to cluster
// clients only if they dial the peer by name.
func (n *Node) peerReaddressed(id katakv.NodeID) {
	if peer := n.Topology().Node(id); peer != nil && transport.HasHostName(peer.Addresses.Cluster) {
		n.reactor.Readdressed(id)
	}
}

// Adopt decodes a cluster map and has [Node.adopt] install it in the background. If the map needs a newer program, the
// node stops. Any other map that cannot be decoded is logged and ignored.
func (h host) Adopt(encoded []byte) {
	clusterMap, err := placement.Decode(encoded)
	if err != nil {
		if !h.Directory.StopIfTooOld(err) {
			h.cfg.Logger.Error("ignored a cluster map that cannot be decoded: check the nodes' versions", "error", err)
		}
		return
	}
	h.AdoptMap(clusterMap)
}

// adopt makes a newer cluster map durable, and then passes it to the cores, the router and the components. It ignores
// older maps and those of other clusters. It stops the node if the map shows that the node was removed, or that the
// cluster was recovered from quorum loss without it.
func (n *Node) adopt(clusterMap *placement.Map) {
	// The Sentinel port must name a new master even if the map cannot be stored.
	n.Steering.RecordFailover(clusterMap) // before the lock, whose holder may hang on the disk
	n.dirMu.Lock()
	defer n.dirMu.Unlock()
	before := n.Topology()
	if clusterMap.Continues == before.Map.Cluster {
		n.Fail(membership.RecoveredError(clusterMap, before.Self, n.dir.Path()))
		return
	}
	if clusterMap.Cluster != before.Map.Cluster || clusterMap.Epoch <= before.Map.Epoch {
		return
	}
	if err := n.dir.SetMap(clusterMap); err != nil {
		// The map must not be used before it is durable. The node would delete the replicas that it no longer names,
		// and a restart with the older map would find them missing.
		n.cfg.Logger.Warn("could not write the new cluster map; retrying: check the disk", "error", err)
		n.group.After(adoptInterval, func() { n.adopt(clusterMap) })
		return
	}
	if err := membership.Check(clusterMap, before.Self, n.dir.Path()); err != nil {
		n.Fail(err)
		return
	}
	if err := n.chooseSyncMode(clusterMap); err != nil {
		n.failDisk(err)
		return
	}
	// If the map changes users, this node must not confirm its epoch until blocked clients have been checked against
	// the new permissions. That check blocks, so it runs on another goroutine.
	enforce := n.Changes.BeginEnforcing(before.Map, clusterMap)
	n.reactor.SetMap(clusterMap)
	n.reactor.ApplyMap(before.Self, clusterMap)
	n.group.Start(func() {
		enforce()
		n.announceEpoch(before.Map, clusterMap)
	})
	n.Directory.RefreshConnections(before.Map, clusterMap)
	n.Steering.SignalMembersChanged()
	mapchange.Log(n.cfg.Logger, before.Map, clusterMap)
	notify(n.newMap)
}

// announceEpoch tells the other nodes by gossip that this node has published a new cluster map. Earlier gossip may have
// reported the previous epoch. If a client waits for all nodes to confirm the change, the gossip goes to all of them at
// once.
func (n *Node) announceEpoch(before, now *placement.Map) {
	if !mapchange.ClientAwaits(before, now) {
		n.reactor.GossipSoon()
		return
	}
	n.reactor.AnnounceEpoch(now.Epoch)
	notify(n.announced)
}
