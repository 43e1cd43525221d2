package placement

// search is the state of one run of Dijkstra's algorithm on the vertices of a [flow].
type search struct {
	distance    []distance // by vertex
	settled     []bool     // by vertex: its distance is final
	settledCost int        // cost of the vertex settled last; no other unsettled vertex is cheaper
	from        []int      // by vertex: the previous one on the path
	shard       []int      // by vertex: the shard that the previous one hands to it
	untried     [2][]int   // scratch space of relaxHandOvers
}

// distance orders paths by cost, then by the number of hand-overs. This excludes detours that use a shard twice, whose
// steps could not all be made.
type distance struct{ cost, steps int }

// unreached is the cost of vertices that no path has reached yet.
const unreached = 1 << 30

func (d distance) compare(other distance) int {
	if d.cost != other.cost {
		return d.cost - other.cost
	}
	return d.steps - other.steps
}

func newSearch(vertices int) search {
	return search{
		distance: make([]distance, vertices), settled: make([]bool, vertices),
		from: make([]int, vertices), shard: make([]int, vertices),
	}
}

// findPath runs Dijkstra's algorithm on the flow network of the replica placement, from a vertex that has a replica too
// many. It returns the nearest vertex that lacks one (negative excess), or -1. The path is left in f.search.
func (f *flow) findPath(source int) int {
	x := &f.search
	for v := range x.distance {
		x.distance[v], x.settled[v] = distance{cost: unreached}, false
	}
	x.distance[source] = distance{}
	x.settledCost = 0
	target := f.relaxPool(source)
	for target < 0 {
		v := f.nearest()
		if v < 0 {
			return -1
		}
		x.settled[v] = true
		x.settledCost = x.distance[v].cost
		if f.excess[v] < 0 {
			target = v
		} else {
			target = f.relaxEdges(v)
		}
	}
	// Handing a replica back to its old node has a negative cost, which Dijkstra's algorithm cannot handle. Adding the
	// distances to the potentials keeps all adjusted costs non-negative for the next search.
	for v, d := range x.distance {
		f.potential[v] += min(d.cost, x.settledCost)
	}
	return target
}

// nearest returns the unsettled vertex with the least distance, which Dijkstra's algorithm settles next, or -1. Among
// equally near ones it prefers a vertex that lacks replicas (negative excess), since the search ends there. Otherwise
// it takes the last, so that the first nodes, which hold the nearly empty meta shard, are the last to get fewer
// replicas than others.
func (f *flow) nearest() int {
	x := &f.search
	best := -1
	for v, d := range x.distance {
		if x.settled[v] || d.cost == unreached {
			continue
		}
		if best < 0 {
			best = v
			continue
		}
		if order := d.compare(x.distance[best]); order < 0 || order == 0 && f.excess[best] >= 0 {
			best = v
		}
	}
	return best
}

// relaxEdges relaxes, for Dijkstra's algorithm, the edges from vertex v to nodes; relaxPool has already relaxed the
// edge to the pool. An edge from a node hands over a replica. An edge from the pool vertex lowers a node's quota at no
// cost, if its share allows that. The result is a vertex that lacks replicas and ends the search, since none can be
// nearer, or -1.
func (f *flow) relaxEdges(v int) int {
	if v != f.pool() {
		return f.relaxHandOvers(v)
	}
	for n, s := range f.share {
		if f.quota[n] > s.least {
			if target := f.relax(v, n, 0, 0); target >= 0 {
				return target
			}
		}
	}
	return -1
}

// relaxHandOvers relaxes, for Dijkstra's algorithm, the edges over which vertex v can hand one of its replicas to
// another node. An edge costs the copy to the new node, minus the copy to v that it saves. The result is a vertex that
// ends the search, or -1.
//
// Trying every shard with every node would be too slow. For a node that is new to the shard, all shards of v with the
// same cost are equally good, so each node is tried only until one shard fits.
func (f *flow) relaxHandOvers(v int) int {
	untried := &f.search.untried // by the cost that is saved when v loses the shard: 0 or 1
	for saved := range untried {
		untried[saved] = untried[saved][:0]
		for n := range f.share {
			untried[saved] = append(untried[saved], n)
		}
	}
	for _, shard := range f.held[v] {
		saved := f.cost(shard, v)
		// A node that holds the shard today needs no copy, so these edges are tried for every shard.
		for _, n := range f.before[shard] {
			if f.allows(shard, v, n) {
				if target := f.relax(v, n, shard, -saved); target >= 0 {
					return target
				}
			}
		}
		same := &untried[saved]
		stillUntried := (*same)[:0]
		for _, n := range *same {
			if !f.allows(shard, v, n) || f.cost(shard, n) == 0 {
				stillUntried = append(stillUntried, n)
			} else if target := f.relax(v, n, shard, f.cost(shard, n)-saved); target >= 0 {
				return target
			}
		}
		*same = stillUntried
	}
	return -1
}

// relax is the edge relaxation of Dijkstra's algorithm: it records the step from v to node n, which hands over a
// replica of shard, if that gives the shortest path to n so far. The potentials keep the edge's cost from being
// negative. If a vertex that lacks replicas is reached at the cost of the vertex settled last, nothing can be cheaper,
// and relax returns it to end the search early. Otherwise it returns -1.
func (f *flow) relax(v, n, shard, cost int) int {
	x := &f.search
	d := distance{x.distance[v].cost + cost + f.potential[v] - f.potential[n], x.distance[v].steps + 1}
	if x.settled[n] || d.compare(x.distance[n]) >= 0 {
		return -1
	}
	x.distance[n], x.from[n], x.shard[n] = d, v, shard
	if f.excess[n] < 0 && d.cost == x.settledCost {
		return n
	}
	return f.relaxPool(n)
}

// relaxPool relaxes, for Dijkstra's algorithm, the edge from node v to the pool vertex. That edge moves no replica: it
// raises v's quota, if v's share allows one more. It must be called whenever the path to v gets shorter, since
// relaxEdges leaves this edge out. It returns the pool if the search can end there, and otherwise -1.
func (f *flow) relaxPool(v int) int {
	x, pool := &f.search, f.pool()
	if v >= len(f.share) || f.quota[v] == f.share[v].most || x.settled[pool] {
		return -1
	}
	d := distance{x.distance[v].cost + f.potential[v] - f.potential[pool], x.distance[v].steps}
	if d.compare(x.distance[pool]) >= 0 {
		return -1
	}
	x.distance[pool], x.from[pool] = d, v
	if f.excess[pool] < 0 && d.cost == x.settledCost {
		return pool
	}
	return -1
}
