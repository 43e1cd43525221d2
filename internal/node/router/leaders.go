package router

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Leadership updates the routing table with what local replicas report about the leaders of their shards. If a leader
// has changed, it publishes a new topology and retries the requests that wait for that shard.
func (r *Router) Leadership(reports []replica.Leadership) {
	changed := false
	for _, l := range reports {
		if l.Left {
			changed = r.cluster.forgetReplica(l.Shard) || changed
			continue
		}
		node := r.cluster.self
		if !l.Leads {
			node = r.cluster.nodeOf(l.Shard, l.Leader)
		}
		changed = r.cluster.recordLeader(l.Shard, node, l.Term) || changed
	}
	r.leadersChanged(changed)
}

// Gossip handles a peer's list of the shards that it leads.
func (r *Router) Gossip(from katakv.NodeID, leading []wire.Leading) {
	changed := false
	for _, l := range leading {
		changed = r.cluster.recordLeader(l.Shard, from, l.Term) || changed
	}
	r.leadersChanged(changed)
}

// Stopping handles the gossip of a peer that is shutting down, with the shards that it still leads. The shards that it
// has handed over are marked as leaderless, so their requests wait for the next leader. If they went to the peer and
// its connection closed, their outcome would be unknown.
func (r *Router) Stopping(from katakv.NodeID, leading []wire.Leading) {
	if r.cluster.topology.Map == nil {
		return
	}
	changed := false
	for i := range r.cluster.topology.Map.Shards {
		shard := r.cluster.topology.Map.Shards[i].ID
		listed := func(l wire.Leading) bool { return l.Shard == shard }
		if l := r.cluster.leaders[shard]; l.node == from && !slices.ContainsFunc(leading, listed) {
			changed = r.cluster.recordLeader(shard, 0, l.term) || changed
		}
	}
	r.leadersChanged(changed)
}

// useLeaderHint uses the leader that a refusal names. A refusal has no term, so it counts only while no leader is
// known: it must not replace what a replica or the leader itself has reported. It can never make this node believe that
// it leads.
func (r *Router) useLeaderHint(shard katakv.ShardID, node katakv.NodeID) {
	if l := r.cluster.leaders[shard]; l.node == 0 && node != r.cluster.self {
		r.leadersChanged(r.cluster.recordLeader(shard, node, l.term))
	}
}

// leadersChanged publishes a new topology if changed is set. It also retries at once the parked requests whose shard
// now has another leader than the node that they last tried.
func (r *Router) leadersChanged(changed bool) {
	if !changed || r.cluster.topology.Map == nil {
		return
	}
	r.out.Topology = r.cluster.rebuildTopology(r.cluster.topology.Map)
	r.retryParked(func(g *group) bool {
		l := r.cluster.leaders[g.request.Shard]
		return l.node != 0 && l.node != g.tried
	})
}

// Suspect says that a node may be dead or partitioned. Forwards to it may or may not have arrived. New requests for
// shards that it leads wait for another leader, or for the node to answer again: if they were sent there, their outcome
// could become unknown.
func (r *Router) Suspect(node katakv.NodeID) {
	r.cluster.suspects[node] = true
	r.PeerDown(node)
}

// ClearSuspicion says that a suspected node answers again.
func (r *Router) ClearSuspicion(node katakv.NodeID) {
	if r.cluster.suspects[node] {
		delete(r.cluster.suspects, node)
		r.retryParked(func(*group) bool { return true })
	}
}

// Leader returns the node that leads a shard as far as this router knows, or 0, and the latest known term.
func (r *Router) Leader(shard katakv.ShardID) (katakv.NodeID, katakv.Term) {
	l := r.cluster.leaders[shard]
	return l.node, l.term
}

// Leading returns the shards that this node leads, with their Raft terms, for its gossip. They are in the map's order,
// so that two lists can be compared.
func (r *Router) Leading() []wire.Leading {
	var rows []wire.Leading
	if r.cluster.topology.Map == nil {
		return nil
	}
	for i := range r.cluster.topology.Map.Shards {
		id := r.cluster.topology.Map.Shards[i].ID
		if l := r.cluster.leaders[id]; l.node == r.cluster.self {
			rows = append(rows, wire.Leading{Shard: id, Term: l.term})
		}
	}
	return rows
}
