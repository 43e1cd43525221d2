package router

import "github.com/katakv/katakv"

// allowAnyReplica lets a follower answer the reads for a shard if the batch's consistency level allows that. For
// session consistency, it sets the log index that the replica must have applied. If that index is unknown, the read
// becomes a strong one.
func (r *Router) allowAnyReplica(g *group, b *Batch) {
	if g.writes || g.waits() || b.Meta || !b.Read.Anywhere() { // blocking commands wait at the leader
		return
	}
	g.request.Read = b.Read
	if b.Read.Level != katakv.LevelSession {
		return
	}
	// A session that was served by a newer map may have seen a shard that was split from this one, and that this node
	// does not know. The opposite case is safe: a new shard begins at the index at which it was split off.
	known := b.Session != nil && b.Session.Epoch() <= r.cluster.topology.Map.Epoch
	if known {
		g.request.Index, known = b.Session.Seen(g.request.Shard)
	}
	if !known {
		// The session may have seen any index, so only the newest state is sure to include it.
		g.request.Read = katakv.Consistency{Level: katakv.LevelStrong, Replica: true}
	}
}

// routeToAnyReplica routes a read that a follower may answer. It prefers this node's own replica. Without one, it picks
// another replica only if no leader is known. It returns false if the read takes the usual route to the leader instead:
// always on the cluster port of a node that does not lead, which answers MOVED.
func (r *Router) routeToAnyReplica(g *group) bool {
	l := r.cluster.leaders[g.request.Shard]
	led := l.node != 0
	switch {
	case g.batch != nil && g.batch.Mode == Redirect && (!led || l.node != r.cluster.self):
		return false
	case r.cluster.hosts(g.request.Shard, r.cluster.self):
		r.submit(g)
		return true
	case g.batch == nil || led:
		return false
	}
	node := r.cluster.anyHost(g.request.Shard)
	if node == 0 {
		return false
	}
	r.send(g, node)
	return true
}

// requireLeader sends a group only to the leader from now on. It is called when another replica has refused it.
func (g *group) requireLeader() {
	if g.request.Read.Anywhere() {
		g.request.Read, g.request.Index = katakv.Consistency{}, 0
		g.tried = 0 // that node may also be the leader
	}
}

// recordServed records in a client's call which replica has answered it at which log index, and whether it was resent.
// A call that was divided among shards collects one entry for each fragment.
func (g *group) recordServed(p fragment) {
	call := &g.batch.Calls[p.call]
	call.Repeated = g.doubtful
	if p.keys == nil {
		call.Served = g.served
		return
	}
	call.ServedByShard = append(call.ServedByShard, g.served)
}
