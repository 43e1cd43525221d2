package router

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
)

// leader is what this node knows of a shard's leader. The zero value says that nothing is known.
type leader struct {
	node katakv.NodeID // zero: no leader is known in term
	last katakv.NodeID // the last known leader, also of earlier terms
	term katakv.Term
}

// Leadership handles what local replicas report of the leaders of their shards.
func (r *Router) Leadership(reports []replica.Leadership) {
	changed := false
	for _, l := range reports {
		if l.Left {
			changed = r.forgetReplica(l.Shard) || changed
			continue
		}
		node := r.self
		if !l.Leads {
			node = r.nodeOf(l.Shard, l.Leader)
		}
		changed = r.recordLeader(l.Shard, node, l.Term) || changed
	}
	r.leadersChanged(changed)
}

// forgetReplica handles that a replica of this node has left a shard. If the replica knew no leader or led itself, its
// term is forgotten: the shard may go on in an earlier term, whose leader would otherwise be ignored. It reports
// whether the known leader has changed.
func (r *Router) forgetReplica(shard katakv.ShardID) bool {
	l := r.leaders[shard]
	if l.node != 0 && l.node != r.self {
		return false
	}
	r.leaders[shard] = leader{last: l.last}
	return l.node != 0
}

// Gossip handles a peer's list of the shards that it leads.
func (r *Router) Gossip(from katakv.NodeID, leading []wire.Leading) {
	changed := false
	for _, l := range leading {
		changed = r.recordLeader(l.Shard, from, l.Term) || changed
	}
	r.leadersChanged(changed)
}

// Stopping handles the list of shards that a peer still leads while it stops. Requests for those that it has handed
// over wait for the next leader: if the peer's connection closed under them, their outcome would be unknown.
func (r *Router) Stopping(from katakv.NodeID, leading []wire.Leading) {
	if r.topology.Map == nil {
		return
	}
	changed := false
	for i := range r.topology.Map.Shards {
		shard := r.topology.Map.Shards[i].ID
		listed := func(l wire.Leading) bool { return l.Shard == shard }
		if l := r.leaders[shard]; l.node == from && !slices.ContainsFunc(leading, listed) {
			changed = r.recordLeader(shard, 0, l.term) || changed
		}
	}
	r.leadersChanged(changed)
}

// useLeaderHint uses the leader that a refusal names. A refusal has no term, so it counts only while no leader is
// known: it must not replace what a replica or the leader itself has reported. It can never make this node believe that
// it leads.
func (r *Router) useLeaderHint(shard katakv.ShardID, node katakv.NodeID) {
	if l := r.leaders[shard]; l.node == 0 && node != r.self {
		r.leadersChanged(r.recordLeader(shard, node, l.term))
	}
}

// recordLeader records a leader, and reports whether anything has changed. Reports from older terms are ignored.
func (r *Router) recordLeader(shard katakv.ShardID, node katakv.NodeID, term katakv.Term) bool {
	l := r.leaders[shard]
	if term < l.term || (term == l.term && node == l.node) {
		return false
	}
	r.leaders[shard] = leader{node: node, last: cmp.Or(node, l.last), term: term}
	r.changedLeaders = append(r.changedLeaders, shard)
	return true
}

func (r *Router) leadersChanged(changed bool) {
	if !changed || r.topology.Map == nil {
		return
	}
	r.publish(r.topology.Map)
	r.retryParked(func(g *group) bool {
		l := r.leaders[g.request.Shard]
		return l.node != 0 && l.node != g.tried
	})
}

func (r *Router) nodeOf(shard katakv.ShardID, id katakv.ReplicaID) katakv.NodeID {
	if r.topology.Map == nil || id == 0 {
		return 0
	}
	s := r.topology.Map.Shard(shard)
	if s == nil {
		return 0
	}
	member, _ := s.Replica(id)
	return member.Node
}

// Suspect says that a node may be dead or cut off. Forwards to it may or may not have arrived. New requests for shards
// that it leads wait for another leader, or for the node to answer again: if they were sent there, their outcome could
// become unknown.
func (r *Router) Suspect(node katakv.NodeID) {
	r.suspects[node] = true
	r.PeerDown(node)
}

// ClearSuspicion says that a suspected node answers again.
func (r *Router) ClearSuspicion(node katakv.NodeID) {
	if r.suspects[node] {
		delete(r.suspects, node)
		r.retryParked(func(*group) bool { return true })
	}
}

// Leader returns the node that leads a shard as far as this router knows, or 0, and the latest known term.
func (r *Router) Leader(shard katakv.ShardID) (katakv.NodeID, katakv.Term) {
	l := r.leaders[shard]
	return l.node, l.term
}

// liveLeader returns the node that leads a shard, or 0 if none is known or the node is suspected.
func (r *Router) liveLeader(shard katakv.ShardID) katakv.NodeID {
	if l := r.leaders[shard]; !r.suspects[l.node] {
		return l.node
	}
	return 0
}

// Leading returns the shards that this node leads, in the map's order.
func (r *Router) Leading() []wire.Leading {
	var rows []wire.Leading
	if r.topology.Map == nil {
		return nil
	}
	for i := range r.topology.Map.Shards {
		id := r.topology.Map.Shards[i].ID
		if l := r.leaders[id]; l.node == r.self {
			rows = append(rows, wire.Leading{Shard: id, Term: l.term})
		}
	}
	return rows
}
