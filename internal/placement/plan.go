package placement

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/katakv/katakv"
)

// Plan returns the moves after which all replicas are where they belong, the most urgent first. It returns nothing if
// they are there. It assumes that all moves under way will finish. After the plan
//
//  1. every shard has [Map.WantedVoters] voters, on distinct active nodes;
//  2. no zone has more replicas of a shard than necessary: one each when there are enough zones;
//  3. every node has its fair share by weight, rounded down or up; what a node or a zone cannot take because of 1 and
//     2, other nodes take; replicas of a meta shard with more voters than the other shards do not count;
//  4. no smaller number of moves would have been enough.
//
// The disks of the nodes in full are nearly full: they keep their replicas, but get no more of them than they have, if
// the other nodes can take the rest.
//
// If there are fewer active nodes than a shard should have voters, each active node has a replica of every shard, and
// replicas on other nodes stay until there is an active node for them.
//
// There are two exceptions, so that a cluster on one node does not come to depend on a second one. While it waits for
// the nodes of [Growth.Replicas], only replicas on draining and dead nodes move. And a shard that should have three or
// more voters gets no second one unless it can also get a third.
//
// A shard's moves are carried out one after the other: [Map.Apply] refuses the later ones until they are planned anew.
// After each move a new plan has one move less.
func Plan(m *Map, full ...katakv.NodeID) []BeginMove {
	p := newPlanner(m)
	p.full = full
	if len(p.nodes) == 0 {
		return nil
	}
	var plan []urgentMove
	for i, members := range p.place() {
		plan = p.appendMoves(plan, &m.Shards[i], members)
	}
	slices.SortStableFunc(plan, func(a, b urgentMove) int { return cmp.Compare(a.liveCopies, b.liveCopies) })
	moves := make([]BeginMove, len(plan))
	for i := range plan {
		moves[i] = plan[i].BeginMove
	}
	return moves
}

// urgentMove is a move with its urgency: the fewer live copies a shard has, the sooner it moves.
type urgentMove struct {
	BeginMove
	liveCopies int // replicas of the shard on nodes that are not dead
}

// planner numbers the active nodes by position, from 0. Those with a replica of the meta shard come first: if some
// nodes must have one replica more than others, nodes that hold the meta shard should, since it holds next to no data.
type planner struct {
	m        *Map
	nodes    []Node
	position map[katakv.NodeID]int
	full     []katakv.NodeID // see Plan
	// keepsSoleVoters is set if there is no node for a third voter, and a second one would make another node
	// indispensable.
	keepsSoleVoters bool
}

// newPlanner prepares the planning of replicas and leaders. It numbers the active nodes from 0, those with a replica of
// the meta shard first: earlier nodes get the extra replicas of an uneven division, and the meta shard holds almost no
// data. If the cluster is due to raise its replication factor, the planner uses the new one.
func newPlanner(m *Map) *planner {
	m = m.withReplicasDue()
	p := &planner{m: m, position: map[katakv.NodeID]int{}}
	meta := m.nodesAfterMove(&m.Shards[0])
	for _, withMeta := range []bool{true, false} {
		for i := range m.Nodes {
			n := &m.Nodes[i]
			if n.State == NodeActive && slices.Contains(meta, n.ID) == withMeta {
				p.position[n.ID] = len(p.nodes)
				p.nodes = append(p.nodes, *n)
			}
		}
	}
	p.keepsSoleVoters = len(p.nodes) < tolerantVoters && m.Settings.Replicas >= tolerantVoters && m.dependsOnOneNode()
	return p
}

// group is a subset of the map's shards that all have the same number of replicas. Within a group every node gets its
// fair share.
type group struct {
	shards   []Shard
	replicas int // voters of each shard, as far as there are active nodes
}

// groups returns all shards in one group, or the meta shard in a group of its own if it should have more voters.
func (p *planner) groups() []group {
	all, meta, others := p.m.Shards, p.m.WantedVoters(katakv.MetaShard), min(p.m.Settings.Replicas, len(p.nodes))
	if meta == p.m.Settings.Replicas {
		return []group{{all, others}}
	}
	return []group{{all[:1], meta}, {all[1:], others}}
}

// place returns the positions of the nodes that each shard should be on.
func (p *planner) place() [][]int {
	if p.m.Growth.Replicas > 0 {
		return p.placeUnreplicated()
	}
	var members [][]int
	for _, g := range p.groups() {
		members = append(members, p.placeGroup(&g)...)
	}
	return members
}

// placeGroup returns the positions of the nodes that each shard of the group should be on.
//
// It looks at the shards in a shuffled order, which changes whenever nodes have joined. In a fixed order the same
// shards would move every time, and the others would stay together on the first few nodes: if one of these died, the
// few others would have to take over all its work.
func (p *planner) placeGroup(g *group) [][]int {
	order := rand.New(rand.NewPCG(uint64(p.m.NextNode), 0)).Perm(len(g.shards))
	var before [][]int
	for _, i := range order {
		before = append(before, p.positions(p.m.nodesAfterMove(&g.shards[i])))
	}
	limits := p.heldByFull(before)
	after, limited := p.solve(g, before, limits)
	// A full node that has to give up replicas is below its limit, and may have been given others in their place.
	for limited && deductNewReplicas(limits, before, after) {
		var stricter [][]int
		if stricter, limited = p.solve(g, before, limits); limited {
			after = stricter
		}
	}
	members := make([][]int, len(after))
	for at, nodes := range after {
		members[order[at]] = nodes
	}
	return members
}

// solve returns the nodes that should hold each shard of a group, given the nodes that hold them now, before. It
// computes each node's fair share of replicas, and then the fewest moves that reach it. limits has the maximum number
// of replicas for each node whose disk is nearly full. lowered reports whether those limits were applied, which needs
// capacity on the other nodes.
func (p *planner) solve(g *group, before [][]int, limits map[int]int) (after [][]int, lowered bool) {
	shards := len(g.shards)
	s := newSharing(p.nodes, shards, g.replicas)
	f := flow{want: g.replicas, before: before, zone: s.zone, zoneCap: s.zoneCap, full: make([]bool, len(p.nodes))}
	for at := range limits {
		f.full[at] = true
	}
	lowered = s.lowerLimits(limits, shards*g.replicas)
	f.share = s.divide(shards * g.replicas)
	// Widen the shares, so that a nearly full node is not forced to take replicas: it may stay below its share, and
	// each other node may take one more.
	for at := range f.share {
		switch {
		case lowered && f.full[at]:
			f.share[at].least = 0
		case lowered:
			f.share[at].most = min(f.share[at].most+1, shards)
		}
	}
	return f.solve(), lowered
}

// deductNewReplicas lowers the replica limit of each nearly full node by the replicas that a placement, after, would
// copy to it. It reports whether there are any. The caller then plans again, so that those copies go to other nodes.
func deductNewReplicas(limits map[int]int, before, after [][]int) (found bool) {
	for shard, nodes := range after {
		for _, at := range nodes {
			if limits[at] > 0 && !slices.Contains(before[shard], at) {
				limits[at]--
				found = true
			}
		}
	}
	return found
}

// heldByFull returns how many replicas each active node with a nearly full disk holds, by the node's position in
// p.nodes. The planner uses that as the node's limit, so that it gets no more. before has the nodes of each shard.
func (p *planner) heldByFull(before [][]int) map[int]int {
	held := make(map[int]int, len(p.full))
	for _, id := range p.full {
		if at := p.positionOf(id); at >= 0 {
			held[at] = 0
		}
	}
	if len(held) == 0 {
		return nil
	}
	for _, nodes := range before {
		for _, at := range nodes {
			if n, ok := held[at]; ok {
				held[at] = n + 1
			}
		}
	}
	return held
}

// positionOf returns the position of a node, or -1 if it is not active.
func (p *planner) positionOf(node katakv.NodeID) int {
	if at, ok := p.position[node]; ok {
		return at
	}
	return -1
}

// positions returns the positions of those of the nodes that are active.
func (p *planner) positions(nodes []katakv.NodeID) []int {
	var positions []int
	for _, n := range nodes {
		if at := p.positionOf(n); at >= 0 {
			positions = append(positions, at)
		}
	}
	return positions
}

// appendMoves appends the moves that take a shard from its current nodes to members, the positions of the nodes that
// should hold it. It pairs each node to leave with a node to join, replicas on dead nodes first. A move without a
// partner only adds or removes a replica. Each move carries the shard's number of live replicas, by which [Plan] sorts.
func (p *planner) appendMoves(plan []urgentMove, s *Shard, members []int) []urgentMove {
	before := p.m.nodesAfterMove(s)
	var sources, targets []katakv.NodeID
	liveCopies := 0
	for _, n := range before {
		if at, ok := p.position[n]; !ok || !slices.Contains(members, at) {
			sources = append(sources, n)
		}
		if p.m.Node(n).State != NodeDead {
			liveCopies++
		}
	}
	for _, at := range members {
		if n := p.nodes[at].ID; !slices.Contains(before, n) {
			targets = append(targets, n)
		}
	}
	slices.SortFunc(sources, func(a, b katakv.NodeID) int {
		return cmp.Or(cmp.Compare(p.m.Node(b).State.removalRank(), p.m.Node(a).State.removalRank()), cmp.Compare(a, b))
	})
	// Too few active nodes: some replicas stay on draining or dead nodes, which is better than no replica.
	sources = sources[:max(0, len(sources)-(p.m.WantedVoters(s.ID)-len(members)))]
	// A second voter without a third would make the shard depend on two nodes instead of one.
	if len(before) == 1 && len(targets) == 1 && p.keepsSoleVoters {
		return plan
	}
	if len(before) == 1 && len(targets) > len(sources) { // the only voter leaves last, once there are other copies
		sources = append(make([]katakv.NodeID, len(targets)-len(sources)), sources...)
	}
	for i := range max(len(sources), len(targets)) {
		move := BeginMove{Shard: s.ID, Configured: s.Configured}
		if i < len(sources) {
			move.Source = sources[i]
		}
		if i < len(targets) {
			move.Target = targets[i]
		}
		plan = append(plan, urgentMove{move, liveCopies})
	}
	return plan
}

// removalRank orders the states of nodes by which replicas to remove first: those on dead nodes have the highest rank.
func (s NodeState) removalRank() int {
	return slices.Index([]NodeState{NodeActive, NodeDraining, NodeDead}, s)
}
