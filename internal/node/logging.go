package node

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/raft/replica"
)

// logMembers logs which nodes vote in a shard after a change.
func (n *Node) logMembers(r replica.Reconfigured) {
	n.cfg.Logger.Debug("the members of a shard changed", "shard", r.Shard, "index", uint64(r.Index),
		"voters", n.namesOf(r.Shard, r.Members.GetVoters()), "learners", n.namesOf(r.Shard, r.Members.GetLearners()))
}

// namesOf translates the ids of a shard's replicas into the names of their nodes, for a log message. A replica that is
// not in the newest cluster map appears by its own id.
func (n *Node) namesOf(shard katakv.ShardID, replicas []uint64) []string {
	s := n.Topology().Map.Shard(shard)
	names := make([]string, len(replicas))
	for i, id := range replicas {
		names[i] = katakv.ReplicaID(id).String()
		if s == nil {
			continue
		}
		if r, ok := s.Replica(katakv.ReplicaID(id)); ok {
			names[i] = r.Node.String()
		}
	}
	return names
}

// logSuspected logs that the failure detector suspects a peer. That is a warning, unless the peer's last gossip has
// announced a graceful shutdown. Nothing is logged for a peer that was removed from the cluster.
func (n *Node) logSuspected(id katakv.NodeID) {
	address, known := n.Directory.Resolve(id)
	switch gossip := n.reactor.LastGossip(id); {
	case !known: // it was removed
	case gossip != nil && gossip.Stopping:
		n.cfg.Logger.Info("a node has shut down gracefully", "node", id)
	default:
		n.cfg.Logger.Warn("a node is unreachable, and its shards fail over: check its process and network",
			"node", id, "address", address)
	}
}

const (
	// readinessInterval is how often a node checks whether every shard has a leader, to log it.
	readinessInterval = time.Second
	// outageTimeout is how long shards may have no leader before there is a warning: an election on a busy machine
	// takes less.
	outageTimeout = 10 * time.Second
)

// logReadiness logs changes of the cluster's availability until the node stops. It logs once when every shard has a
// leader, at startup and after each reported outage. It warns once when some shard has had no leader for outageTimeout,
// so that ordinary elections cause no message.
func (n *Node) logReadiness() {
	served, warned, since := false, false, clock.Monotonic()
	for n.Doze.Sleep(n.ctx.Done(), readinessInterval) {
		now := clock.Monotonic()
		if n.Topology().Map == nil {
			since = now
			continue
		}
		health := n.Health()
		err := health.Problem()
		switch {
		case err == nil && (warned || !served):
			n.cfg.Logger.Info("every shard has a leader: the cluster is available")
			served, warned = true, false
		case err != nil && !warned && now-since > outageTimeout:
			n.warnOfOutage(err)
			warned = true
		}
		if err == nil {
			since = now
		}
	}
}

// warnOfOutage logs that shards have no leader, with advice for the operator. If this node and the peers that it hears
// from are no majority, the peers' addresses may have changed, so the advice also mentions --join. But peers that have
// accepted this node's connections run at their addresses: if they do not answer, they cannot connect back.
func (n *Node) warnOfOutage(err error) {
	if loading := n.Topology().Loading(); loading != nil {
		n.cfg.Logger.Warn("this node serves no data yet", "reason", loading.Message)
		return
	}
	missing, heard := n.Directory.Unheard()
	var reached []katakv.NodeID
	for _, peer := range n.PeerStatuses() {
		if peer.Connected && slices.Contains(missing, peer.Node) {
			reached = append(reached, peer.Node)
		}
	}
	switch {
	case len(heard)+1 > len(missing):
		n.cfg.Logger.Warn("some shards are unavailable: start the unreachable nodes", "error", err, "nodes", missing)
	case len(reached) > 0:
		n.cfg.Logger.Warn("nodes accept this node's connections, but do not answer. If this node has a new IP "+
			"address, they find it once their DNS caches expire. Otherwise check that they can connect to it",
			"nodes", reached, "address", n.cfg.Advertised.Peer)
	default:
		n.cfg.Logger.Warn("the cluster has no quorum: start the unreachable nodes. If their addresses have changed, "+
			"update the peer list, or restart this node with --join HOST:PORT, the new peer address of one of them",
			"nodes", missing)
	}
}
