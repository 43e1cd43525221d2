package clusterinfo

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
)

// Cluster describes the cluster as one node sees it.
type Cluster struct{ Backend Backend }

// Backend is the node's failure detection.
type Backend interface {
	// Health returns which shards and nodes do not answer, as far as this node knows.
	Health() reactor.Health
	// Peers returns the other nodes of the cluster.
	Peers() []Peer
}

// Peer is another node, as seen from this one.
type Peer struct {
	Node katakv.NodeID
	// Suspected is set if the local node receives no messages from the peer.
	Suspected bool
	// Connected says that this node has an open connection for sending to it. QueuedBytes wait to be sent.
	Connected   bool
	QueuedBytes int
}

// Replicas returns the cluster-port addresses of the nodes that INFO and ROLE list as this node's replicas: the
// reachable followers of all shards that this node leads.
func (c Cluster) Replicas(topology *router.Topology) (addresses []string) {
	v := c.view(topology)
	if self := v.find(topology.Self); self != nil {
		for _, n := range v.reachable(self.followers) {
			addresses = append(addresses, n.node.Addresses.Cluster)
		}
	}
	return addresses
}

// view describes the cluster in Redis's terms: each node is a master that owns the slots it leads, or its anchor.
// While the leader of a shard is not known, its slots belong to the node that should lead it, so every slot has an
// owner.
type view struct {
	topology *router.Topology
	nodes    []viewNode // By node id.
	ranges   []ownedRange
	// avoided are the nodes that get no anchor, and that routingView does not name as replicas.
	avoided []katakv.NodeID
}

// viewNode is one node in Redis's terms.
type viewNode struct {
	node *placement.Node
	id   string // 40 hexadecimal digits.
	host string
	port int
	// unreachable is set if the local node receives no messages from this node.
	unreachable bool
	// slots are the ranges that the node owns, ascending. Adjacent ranges are joined.
	slots []slot.Range
	// followers are the followers of all shards that this node leads, sorted by id.
	followers []katakv.NodeID
}

// view translates the topology into Redis Cluster's model, for the CLUSTER subcommands: each node becomes a master that
// owns the slots of the shards it leads, and the followers of those shards become its replicas. The topology must have
// a cluster map.
func (c Cluster) view(topology *router.Topology) *view {
	v := &view{topology: topology, nodes: make([]viewNode, len(topology.Map.Nodes))}
	for i := range topology.Map.Nodes {
		n := &topology.Map.Nodes[i]
		host, port := control.HostPort(n.Addresses.Cluster)
		v.nodes[i] = viewNode{node: n, id: redisID(topology.Map.Cluster, n.ID), host: host, port: port}
	}
	for _, p := range c.Backend.Peers() {
		if n := v.find(p.Node); n != nil {
			n.unreachable = p.Suspected
		}
	}
	health := c.Backend.Health()
	v.avoided = slices.Concat(health.Leaving, health.Readdressed)
	v.ranges = v.assignSlots()
	for _, r := range v.ranges {
		r.master.slots = append(r.master.slots, r.slots)
		r.master.followers = append(r.master.followers, followers(r.shard, r.master.node.ID)...)
	}
	for i := range v.nodes {
		n := &v.nodes[i]
		n.slots = joinRanges(n.slots)
		// A node that follows in several of this leader's shards is listed once.
		slices.Sort(n.followers)
		n.followers = slices.Compact(n.followers)
	}
	return v
}

// routingView is the view for replies from which clients choose the nodes that they connect to. Those name no replica
// that is shutting down, or whose host name may lead to a former address: a client would wait there for its timeout.
func (c Cluster) routingView(topology *router.Topology) *view {
	v := c.view(topology)
	for i := range v.nodes {
		v.nodes[i].followers = v.withoutAvoided(v.nodes[i].followers)
	}
	return v
}

// withoutAvoided removes the nodes that must not be named as replicas from ids.
func (v *view) withoutAvoided(ids []katakv.NodeID) []katakv.NodeID {
	return slices.DeleteFunc(ids, func(id katakv.NodeID) bool { return slices.Contains(v.avoided, id) })
}

// find returns the node with the id, or nil.
func (v *view) find(id katakv.NodeID) *viewNode {
	for i := range v.nodes {
		if v.nodes[i].node.ID == id {
			return &v.nodes[i]
		}
	}
	return nil
}

// reachable returns the nodes with the given ids, without those that the local failure detector suspects.
func (v *view) reachable(ids []katakv.NodeID) []*viewNode {
	var found []*viewNode
	for _, id := range ids {
		if n := v.find(id); n != nil && !n.unreachable {
			found = append(found, n)
		}
	}
	return found
}

// followers returns the nodes of a shard's voters except for the leader. Learners are left out: they cannot lead, and
// may lag far behind. s is nil for an anchor, which has no followers.
func followers(s *placement.Shard, leader katakv.NodeID) []katakv.NodeID {
	if s == nil {
		return nil
	}
	var ids []katakv.NodeID
	for _, r := range s.Replicas {
		if r.Node != leader && r.Votes() {
			ids = append(ids, r.Node)
		}
	}
	return ids
}

// joinRanges sorts ranges and joins those that touch.
func joinRanges(ranges []slot.Range) []slot.Range {
	slices.SortFunc(ranges, func(a, b slot.Range) int { return int(a.First) - int(b.First) })
	joined := ranges[:0]
	for _, r := range ranges {
		if last := len(joined) - 1; last >= 0 && int(joined[last].Last)+1 == int(r.First) {
			joined[last].Last = r.Last
			continue
		}
		joined = append(joined, r)
	}
	return joined
}

// redisID returns a node's id in Redis's form. It never changes, and is unique across clusters.
func redisID(cluster katakv.ClusterID, node katakv.NodeID) string {
	sum := sha1.Sum(fmt.Appendf(nil, "katakv node %d of cluster %d", uint64(node), uint64(cluster)))
	return hex.EncodeToString(sum[:])
}

// hostname returns the advertised host, or an empty string if that is an IP address.
func (n *viewNode) hostname() string {
	if _, err := netip.ParseAddr(n.host); err == nil {
		return ""
	}
	return n.host
}
