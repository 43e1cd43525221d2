package placement

import (
	"slices"

	"github.com/katakv/katakv/internal/base/invariant"
)

// flow finds the nodes of every shard's replicas, its members. Every node gets its share of them, and as few members as
// possible are new to their shard. Nodes are numbered by position, from 0.
//
// This is a minimum-cost flow: for each member one unit flows from a shard through a zone to a node, and it costs 1 if
// the node is new to the shard. The algorithm starts with the members that can stay, which cost nothing. Then it
// moves what is missing or too much along successive shortest paths (Ahuja, Magnanti, Orlin: Network Flows, section
// 9.7). A path is a chain of nodes, each of which hands one of its shards to the next.
//
// Two more vertices are not nodes. "unplaced" holds the shards that lack members, once for each missing one. Through
// "pool" a node gets a larger quota, within its share, while another node's quota shrinks.
type flow struct {
	want    int     // members of each shard
	before  [][]int // by shard: the active nodes that were members
	share   []share // by node
	zone    []int   // by node
	zoneCap int     // most members of one shard in one zone

	members [][]int // by shard
	held    [][]int // by vertex: the shards of which a node is a member; for unplaced, the shards that lack one

	// Invariant: len(held[v]) - quota[v] == excess[v] for every node, and the excesses add up to 0.
	quota  []int // by node: how many members it is to have, within its share
	excess []int // by vertex: how many members it must hand on, or, if negative, must get

	// Invariant: cost(u, v) + potential[u] - potential[v] >= 0 wherever u can hand a shard to v.
	potential []int
	search    search
}

// solve returns the nodes (members) that should hold each shard's replicas, so that every node gets its share and as
// few replicas as possible move. It keeps the current replicas, and then resolves each node's surplus or deficit as a
// minimum-cost flow. The caller makes sure that the shares have capacity for all replicas.
func (f *flow) solve() [][]int {
	// Besides the nodes there are two vertices: unplaced supplies the missing replicas, and pool shifts quota between
	// nodes.
	vertices := len(f.share) + 2
	f.held = make([][]int, vertices)
	f.quota = make([]int, len(f.share))
	f.excess = make([]int, vertices)
	f.potential = make([]int, vertices)
	f.search = newSearch(vertices)
	f.keepMembers()
	f.excess[f.unplaced()] = len(f.held[f.unplaced()])
	// The quotas must add up to the number of replicas. The pool's excess is the difference that is left to correct.
	f.excess[f.pool()] = -f.want * len(f.members)
	for n, s := range f.share {
		f.quota[n] = min(max(len(f.held[n]), s.least), s.most)
		f.excess[n] = len(f.held[n]) - f.quota[n]
		f.excess[f.pool()] += f.quota[n]
	}
	f.balance()
	return f.members
}

// keepMembers sets the starting point of the replica placement, in which nothing moves. Each shard keeps its current
// nodes (members), except those above the replication factor or the limit per zone. The shard is listed at the vertex
// unplaced once for each replica that it then lacks.
func (f *flow) keepMembers() {
	load := make([]int, len(f.share))
	for _, before := range f.before {
		for _, n := range before {
			load[n]++
		}
	}
	for shard, before := range f.before {
		members := slices.Clone(before)
		for i := f.excessMember(members, load); i >= 0; i = f.excessMember(members, load) {
			load[members[i]]--
			members = slices.Delete(members, i, i+1)
		}
		f.members = append(f.members, members)
		for _, n := range members {
			f.held[n] = append(f.held[n], shard)
		}
		for range f.want - len(members) {
			f.held[f.unplaced()] = append(f.held[f.unplaced()], shard)
		}
	}
}

// excessMember returns the index in members, the nodes of one shard's replicas, of a node that must give up its
// replica, or -1. That is necessary if the shard has too many replicas in all, or in that node's zone. It prefers the
// node that is furthest above its share. load has the number of replicas of each node.
func (f *flow) excessMember(members, load []int) int {
	worst, most := -1, 0
	for i, n := range members {
		inZone := countInZone(members, f.zone, f.zone[n])
		surplus := load[n] - f.share[n].most
		if (len(members) > f.want || inZone > f.zoneCap) && (worst < 0 || surplus > most) {
			worst, most = i, surplus
		}
	}
	return worst
}

func (f *flow) unplaced() int { return len(f.share) }
func (f *flow) pool() int     { return len(f.share) + 1 }

// balance reassigns replicas, one at a time along the cheapest path, until every node holds its quota and no replica is
// unplaced. This is the successive shortest path algorithm, so the total cost of the moves is minimal.
func (f *flow) balance() {
	for source := range f.excess {
		for f.excess[source] > 0 {
			target := f.findPath(source)
			invariant.Check(target >= 0, "placement: vertex %d of %d cannot pass on %d",
				source, len(f.excess), f.excess[source])
			f.applyPath(source, target)
		}
	}
}

// applyPath pushes one unit of flow from source to target, along the path that findPath has left in f.search. It
// follows the predecessors back from the target. An edge between nodes reassigns a shard's replica. An edge into or out
// of the pool vertex moves no replica, but raises or lowers a node's quota of replicas.
func (f *flow) applyPath(source, target int) {
	f.excess[source]--
	f.excess[target]++
	for v := target; v != source; {
		from, shard := f.search.from[v], f.search.shard[v]
		switch {
		case from == f.pool():
			f.quota[v]--
		case v == f.pool():
			f.quota[from]++
		default:
			f.handOver(shard, from, v)
		}
		v = from
	}
}

// handOver reassigns a replica of the shard from one node to another. If from is the vertex unplaced, the shard gains a
// replica.
func (f *flow) handOver(shard, from, to int) {
	f.held[from] = remove(f.held[from], shard)
	f.held[to] = append(f.held[to], shard)
	if from == f.unplaced() {
		f.members[shard] = append(f.members[shard], to)
		return
	}
	f.members[shard][slices.Index(f.members[shard], from)] = to
}

// remove deletes one value from an unordered list.
func remove(list []int, value int) []int {
	i := slices.Index(list, value)
	list[i] = list[len(list)-1]
	return list[:len(list)-1]
}

// allows reports whether a shard's replica may move from node from to node to.
func (f *flow) allows(shard, from, to int) bool {
	return mayHandOver(f.members[shard], f.zone, f.zoneCap, from, to)
}

// mayHandOver reports whether a shard with these members may move a replica from node from to node to. The target must
// have no replica of the shard yet, and its zone must stay within zoneCap, not counting the replica that moves.
func mayHandOver(members, zone []int, zoneCap, from, to int) bool {
	inZone := 0
	for _, n := range members {
		if n == to {
			return false
		}
		if zone[n] == zone[to] && n != from {
			inZone++
		}
	}
	return inZone < zoneCap
}

// countInZone counts the members that are in zone z. zone has the zone of each node.
func countInZone(members, zone []int, z int) (count int) {
	for _, n := range members {
		if zone[n] == z {
			count++
		}
	}
	return count
}

// cost returns the cost of placing a shard's replica on a node, which the placement minimizes. It is 0 if the node has
// the data already, and 1 for a copy.
func (f *flow) cost(shard, node int) int {
	if node == f.unplaced() || slices.Contains(f.before[shard], node) {
		return 0
	}
	return 1
}
