package router

import (
	"cmp"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// clusterView is what this node knows of the cluster: its map, the leaders of shards, and suspected nodes.
type clusterView struct {
	self     katakv.NodeID
	topology *Topology
	leaders  map[katakv.ShardID]leader
	// changedLeaders are the shards whose entry in leaders has changed since topology was built.
	changedLeaders []katakv.ShardID
	// suspects are the nodes that are probably dead or partitioned. Nothing is sent to them.
	suspects map[katakv.NodeID]bool
}

// leader is what this node knows of a shard's leader. The zero value says that nothing is known.
type leader struct {
	node katakv.NodeID // zero: no leader is known in term
	last katakv.NodeID // the last known leader, also of earlier terms
	term katakv.Term
}

// recordLeader records a shard's leader in a Raft term, and reports whether anything has changed. Reports from older
// terms are ignored. With node zero, no leader is known, but the last one is remembered. A changed shard is listed for
// the next rebuild of the topology.
func (c *clusterView) recordLeader(shard katakv.ShardID, node katakv.NodeID, term katakv.Term) bool {
	l := c.leaders[shard]
	if term < l.term || (term == l.term && node == l.node) {
		return false
	}
	c.leaders[shard] = leader{node: node, last: cmp.Or(node, l.last), term: term}
	c.changedLeaders = append(c.changedLeaders, shard)
	return true
}

// forgetReplica updates the leader table after this node's replica has left a shard, and reports whether the known
// leader has changed. If the replica knew no leader or was the leader, its Raft term is forgotten. The other members
// may never have seen that term, and reports of their leader in an earlier term would otherwise be ignored.
func (c *clusterView) forgetReplica(shard katakv.ShardID) bool {
	l := c.leaders[shard]
	if l.node != 0 && l.node != c.self {
		return false
	}
	c.leaders[shard] = leader{last: l.last}
	return l.node != 0
}

// liveLeader returns the node that leads a shard, or 0 if none is known or the node is suspected.
func (c *clusterView) liveLeader(shard katakv.ShardID) katakv.NodeID {
	if l := c.leaders[shard]; !c.suspects[l.node] {
		return l.node
	}
	return 0
}

// nodeOf returns the node that has a replica of a shard according to the cluster map, or zero if that is unknown.
func (c *clusterView) nodeOf(shard katakv.ShardID, id katakv.ReplicaID) katakv.NodeID {
	if c.topology.Map == nil || id == 0 {
		return 0
	}
	s := c.topology.Map.Shard(shard)
	if s == nil {
		return 0
	}
	member, _ := s.Replica(id)
	return member.Node
}

// rebuildTopology creates the next immutable routing view from a cluster map and the last known leaders, stores it and
// returns it. Leaders that are no longer in the map are ignored. If the map is unchanged, only the changed leaders are
// updated, which saves rebuilding the slot table.
func (c *clusterView) rebuildTopology(m *placement.Map) *Topology {
	last := func(s katakv.ShardID) katakv.NodeID {
		if l := c.leaders[s]; m.Node(l.last) != nil {
			return l.last
		}
		return 0
	}
	version := c.topology.Version + 1
	if m == c.topology.Map {
		c.topology = c.topology.withChangedLeaders(c.changedLeaders, last)
	} else {
		c.topology = NewTopology(c.self, m, last)
	}
	c.topology.Version, c.changedLeaders = version, c.changedLeaders[:0]
	return c.topology
}

// hosts reports whether a node has a replica of the shard that may serve reads: a voter that is not quarantined.
// Others, such as learners, may lag without bound.
func (c *clusterView) hosts(shard katakv.ShardID, node katakv.NodeID) bool {
	s := c.topology.Map.Shard(shard)
	if s == nil {
		return false
	}
	member, ok := s.ReplicaOn(node)
	return ok && member.MayLead()
}

// anyHost returns a node with a replica of the shard that may serve reads, or zero. It is the target of a read that
// needs no leader, when no leader is known and this node has no such replica.
func (c *clusterView) anyHost(shard katakv.ShardID) katakv.NodeID {
	if s := c.topology.Map.Shard(shard); s != nil {
		for _, member := range s.Replicas {
			if member.MayLead() {
				return member.Node
			}
		}
	}
	return 0
}

// homeOf returns the first slot of the shard that has a slot.
func (c *clusterView) homeOf(s katakv.Slot) katakv.Slot {
	shard, _ := c.topology.ShardAt(s)
	return shard.Slots.First
}

func (c *clusterView) notLeader(shard katakv.ShardID) *katakv.Error {
	err := katakv.Errorf(katakv.CodeNotLeader, "this node does not lead %v: retry on the leader", shard)
	if l := c.leaders[shard]; l.node != c.self {
		err.Leader = l.node
	}
	return err
}

// unanswered returns the timeout error for a request to a shard that has surely changed nothing. It distinguishes a
// request that found no leader from one whose leader was too busy to answer.
func (c *clusterView) unanswered(g *group) *katakv.Error {
	if g.state == waiting && !g.leaderBusy {
		return c.noLeader(g)
	}
	return katakv.Exhaustedf("node %v has not answered for %v in time: it is overloaded or sending "+
		"large replies; nothing was changed: try again later, or read less at a time",
		g.tried, g.request.Shard)
}

// noLeader returns the error for a request that no leader of its shard has accepted in time. The message names the
// leader if one is known and not suspected.
func (c *clusterView) noLeader(g *group) *katakv.Error {
	if node := c.liveLeader(g.request.Shard); node != 0 {
		return katakv.Errorf(katakv.CodeClusterDown, "node %v, which leads %v, did not accept the request in time: "+
			"it cannot reach a majority, is unreachable, or is overloaded; nothing was changed: try again later, or "+
			"ask another node", node, g.request.Shard)
	}
	return katakv.Errorf(katakv.CodeClusterDown, "%v has no leader that can reach a majority, or none that this node "+
		"can reach; nothing was changed: try again later, or ask another node", g.request.Shard)
}
