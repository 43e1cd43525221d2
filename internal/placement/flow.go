package placement

import (
	"slices"

	"github.com/katakv/katakv/internal/base/invariant"
)

// flow finds the nodes of every shard's replicas, its members. Every node gets its share of them, and as few members as
// possible are new to their shard. Nodes are numbered by position, from 0.
//
// This is a minimum-cost flow: for each member one unit flows from a shard through a zone to a node, and it costs 1 if
// the node is new to the shard, or more if the node's disk is nearly full. The algorithm starts with the members that
// can stay, which cost nothing. Then it moves what is missing or too much along successive shortest paths (Ahuja,
// Magnanti, Orlin: Network Flows, section 9.7). A path is a chain of nodes, each of which hands one of its shards to
// the next.
//
// Two more vertices are not nodes. "unplaced" holds the shards that lack members, once for each missing one. Through
// "pool" a node gets a larger quota, within its share, while another node's quota shrinks.
type flow struct {
	want    int     // members of each shard
	before  [][]int // by shard: the active nodes that were members
	share   []share // by node
	zone    []int   // by node
	zoneCap int     // most members of one shard in one zone
	full    []bool  // by node: better no new members, since its disk is nearly full

	members [][]int // by shard
	held    [][]int // by vertex: the shards of which a node is a member; for unplaced, the shards that lack one

	// Invariant: len(held[v]) - quota[v] == excess[v] for every node, and the excesses add up to 0.
	quota  []int // by node: how many members it is to have, within its share
	excess []int // by vertex: how many members it must hand on, or, if negative, must get

	// Invariant: cost(u, v) + potential[u] - potential[v] >= 0 wherever u can hand a shard to v.
	potential []int
	search    search
}

// solve returns the members of each shard. The caller makes sure that the shares have capacity for all of them.
func (f *flow) solve() [][]int {
	vertices := len(f.share) + 2
	f.held = make([][]int, vertices)
	f.quota = make([]int, len(f.share))
	f.excess = make([]int, vertices)
	f.potential = make([]int, vertices)
	f.search = newSearch(vertices)
	f.keepMembers()
	f.excess[f.unplaced()] = len(f.held[f.unplaced()])
	f.excess[f.pool()] = -f.want * len(f.members)
	for n, s := range f.share {
		f.quota[n] = min(max(len(f.held[n]), s.least), s.most)
		f.excess[n] = len(f.held[n]) - f.quota[n]
		f.excess[f.pool()] += f.quota[n]
	}
	f.balance()
	return f.members
}

// keepMembers lets each shard keep as many of its members as it may have, and records how many it lacks.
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

// excessMember returns the position of a member that has to leave, because the shard or one of the zones has too many
// of its members, or -1. It prefers the member whose node is furthest above its share.
func (f *flow) excessMember(members, load []int) int {
	worst, most := -1, 0
	for i, n := range members {
		inZone := 0
		for _, other := range members {
			if f.zone[other] == f.zone[n] {
				inZone++
			}
		}
		surplus := load[n] - f.share[n].most
		if (len(members) > f.want || inZone > f.zoneCap) && (worst < 0 || surplus > most) {
			worst, most = i, surplus
		}
	}
	return worst
}

func (f *flow) unplaced() int { return len(f.share) }
func (f *flow) pool() int     { return len(f.share) + 1 }

// balance moves members along shortest paths until no vertex has any excess.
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

// applyPath moves one member along the path that findPath has left in f.search. It starts at the target.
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

// allows reports whether node to may replace node from as a member of the shard.
func (f *flow) allows(shard, from, to int) bool {
	inZone := 0
	for _, n := range f.members[shard] {
		if n == to {
			return false
		}
		if f.zone[n] == f.zone[to] && n != from {
			inZone++
		}
	}
	return inZone < f.zoneCap
}

// fullCost is the cost of a member that is new to its shard on a node whose disk is nearly full: so many other moves
// are better than that one.
const fullCost = 16

// cost is 0 for a node that was a member of the shard before, and else 1 or fullCost.
func (f *flow) cost(shard, node int) int {
	switch {
	case node == f.unplaced() || slices.Contains(f.before[shard], node):
		return 0
	case f.full[node]:
		return fullCost
	}
	return 1
}
