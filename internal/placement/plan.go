package placement

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/katakv/katakv"
)

// Shards count as alike while the largest has at most alikeShards times the weight of the smallest, and disks likewise.
// Equal counts then leave nothing for [packing.balance] to undo, so noise around these limits moves nothing.
const alikeShards, alikeDisks = 1.25, 1.05

// MovePlan is the result of [PlanMoves].
type MovePlan struct {
	// Moves can be carried out, the most urgent first.
	Moves []BeginMove
	// Waiting are needed too, but no node has the space for them. MissingBytes is their size.
	Waiting      []BeginMove
	MissingBytes int64
	// BySize is set if the data shards were placed by bytes, and not by their number.
	BySize bool
}

// Plan returns the moves of [PlanMoves] for shards and disks that are all alike.
func Plan(m *Map) []BeginMove { return PlanMoves(m, &Measurements{}).Moves }

// PlanMoves returns the moves after which all replicas are where they belong. It returns none if they are there. It
// assumes that all moves under way will finish. After the plan
//
//  1. every shard has [Map.WantedVoters] voters, on distinct active nodes;
//  2. no zone has more replicas of a shard than necessary: one each when there are enough zones;
//  3. every node has its fair share; what a node or a zone cannot take because of 1 and 2, other nodes take.
//
// No move takes more than the [Disk.Room] of its target. One that 1 or 2 requires waits if it fits nowhere.
//
// While shards and disks are alike and space is ample, shares are numbers of replicas by weight, rounded down or up,
// and no smaller number of moves would have been enough. Replicas of a meta shard with more voters than the other
// shards do not count. Otherwise shares are bytes by [Disk.Capacity], and are met as closely as [packing.balance] says.
// Nothing is balanced while measurements are missing.
//
// If there are fewer active nodes than a shard should have voters, each active node has a replica of every shard, and
// replicas on other nodes stay until there is an active node for them.
//
// There are two exceptions, so that a cluster on one node does not come to depend on a second one. While it waits for
// the nodes of [Growth.Replicas], only replicas on draining and dead nodes move. And a shard that should have three or
// more voters gets no second one unless it can also get a third.
//
// A shard's moves are carried out one after the other: [Map.Apply] refuses the later ones until they are planned anew.
func PlanMoves(m *Map, ms *Measurements) MovePlan {
	p := newPlanner(m)
	if len(p.nodes) == 0 {
		return MovePlan{}
	}
	p.ms, p.rooms, p.leastWeight = ms, ms.rooms(m), ms.leastWeight(m)
	p.zone = newSharing(p.nodes, 1, 1).zone
	var changed []urgentMoves
	for i, members := range p.place() {
		s := &m.Shards[i]
		if moves := p.movesTo(s, members); len(moves) > 0 {
			changed = append(changed, urgentMoves{moves, m.liveCopies(s), ms.Sizes[s.ID]})
		}
	}
	slices.SortStableFunc(changed, func(a, b urgentMoves) int {
		return cmp.Or(
			a.liveCopies-b.liveCopies, a.moves[0].Reason.rank()-b.moves[0].Reason.rank(),
			cmp.Compare(b.precedence(), a.precedence()))
	})
	plan := MovePlan{BySize: p.packed}
	for i := range changed {
		p.admit(&plan, &changed[i])
	}
	return plan
}

// urgentMoves are the moves of one shard with their urgency: the fewer live copies it has, the sooner it moves.
type urgentMoves struct {
	moves      []BeginMove
	liveCopies int
	bytes      int64
}

// precedence orders equally urgent shards. The largest take longest, and begin first. The meta shard precedes even
// those: it is copied at once, and no other repair can advance without it.
func (u *urgentMoves) precedence() int64 {
	if u.moves[0].Shard == katakv.MetaShard {
		return math.MaxInt64
	}
	return u.bytes
}

// admit adds the moves of a shard to a plan. From the first one that does not fit, they wait.
func (p *planner) admit(plan *MovePlan, u *urgentMoves) {
	fitting := slices.IndexFunc(u.moves, func(b BeginMove) bool { return b.Target != 0 && p.rooms[b.Target] < u.bytes })
	switch {
	case fitting < 0:
		fitting = len(u.moves)
	case fitting == 1 && len(p.m.nodesAfterMove(p.m.Shard(u.moves[0].Shard))) == 1:
		fitting = 0 // no second voter without a third
	}
	for _, move := range u.moves[:fitting] {
		p.rooms[move.Target] -= u.bytes
		plan.Moves = append(plan.Moves, move)
	}
	for _, move := range u.moves[fitting:] {
		plan.Waiting = append(plan.Waiting, move)
		if move.Target != 0 {
			plan.MissingBytes += u.bytes
		}
	}
}

// planner numbers the active nodes by position, from 0. Those with a replica of the meta shard come first: if some
// nodes must have one replica more than others, nodes that hold the meta shard should, since it holds next to no data.
type planner struct {
	m        *Map
	nodes    []Node
	position map[katakv.NodeID]int
	// keepsSoleVoters is set if there is no node for a third voter, and a second one would make another node
	// indispensable.
	keepsSoleVoters bool

	// The other fields are only for [PlanMoves]. rooms is [Measurements.rooms], and zone [sharing.zone]. packed is set
	// if the last group was placed by sizes.
	ms          *Measurements
	rooms       map[katakv.NodeID]int64
	zone        []int
	leastWeight float64
	packed      bool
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
	var shards []*Shard
	var before [][]int
	for _, i := range order {
		shards = append(shards, &g.shards[i])
		before = append(before, p.positions(p.m.nodesAfterMove(&g.shards[i])))
	}
	var after [][]int
	p.packed = !p.countsSuffice(g, before)
	if !p.packed {
		s := newSharing(p.nodes, len(shards), g.replicas)
		f := flow{want: g.replicas, before: before, zone: s.zone, zoneCap: s.zoneCap}
		f.share = s.divide(len(shards) * g.replicas)
		after = f.solve()
		p.packed = !p.leavesAmpleRoom(shards, before, after)
	}
	if p.packed {
		after = p.pack(shards, before, g.replicas)
	}
	members := make([][]int, len(after))
	for at, nodes := range after {
		members[order[at]] = nodes
	}
	return members
}

// countsSuffice reports whether the shards of a group, which have the active members before, are known to be alike, and
// so are the nodes.
func (p *planner) countsSuffice(g *group, before [][]int) bool {
	lacksMember := slices.ContainsFunc(before, func(members []int) bool { return len(members) < g.replicas })
	if lacksMember && len(p.ms.Unreliable) > 0 || !p.ms.covers(p.m) {
		return false
	}
	lightest, heaviest := math.Inf(1), 0.0
	for i := range g.shards {
		if weight := p.weightOf(&g.shards[i]); weight > 0 {
			lightest, heaviest = min(lightest, weight), max(heaviest, weight)
		}
	}
	capacities := p.capacities()
	return heaviest <= alikeShards*lightest && slices.Max(capacities) <= alikeDisks*slices.Min(capacities)
}

// leavesAmpleRoom reports whether every node has more than its margin of room once the shards have the members after.
func (p *planner) leavesAmpleRoom(shards []*Shard, before, after [][]int) bool {
	arriving := make([]int64, len(p.nodes))
	for i, members := range after {
		for _, at := range members {
			if !slices.Contains(before[i], at) {
				arriving[at] += p.ms.Sizes[shards[i].ID]
			}
		}
	}
	for at := range p.nodes {
		id := p.nodes[at].ID
		if p.rooms[id]-arriving[at] < p.ms.Nodes[id].margin() {
			return false
		}
	}
	return true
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

// movesTo returns the moves that take a shard from its current nodes to members, the positions of the nodes that should
// hold it. It pairs each node to leave with a node to join, replicas on dead nodes first. A move without a partner only
// adds or removes a replica.
func (p *planner) movesTo(s *Shard, members []int) (moves []BeginMove) {
	before := p.m.nodesAfterMove(s)
	var sources, targets []katakv.NodeID
	for _, n := range before {
		if at, ok := p.position[n]; !ok || !slices.Contains(members, at) {
			sources = append(sources, n)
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
	p.m.pairByZone(sources, targets)
	// A second voter without a third would make the shard depend on two nodes instead of one.
	if len(before) == 1 && len(targets) == 1 && p.keepsSoleVoters {
		return nil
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
		move.Reason = p.reasonFor(&move, before, members)
		moves = append(moves, move)
	}
	return moves
}

// pairByZone reorders targets, so that as many as possible are in the zone of the source at the same index. Otherwise
// a zone could get its new replica one move before it loses the old one, and be critical in between.
func (m *Map) pairByZone(sources, targets []katakv.NodeID) {
	sharesZone := func(source, target int) bool {
		return source < len(sources) && m.Node(sources[source]).Zone == m.Node(targets[target]).Zone
	}
	for i := range targets {
		for j := range targets {
			if !sharesZone(i, i) && !sharesZone(j, j) && sharesZone(i, j) {
				targets[i], targets[j] = targets[j], targets[i]
			}
		}
	}
}

// liveCopies counts the replicas that a shard has on nodes that are not dead, once its move has finished.
func (m *Map) liveCopies(s *Shard) (count int) {
	for _, n := range m.nodesAfterMove(s) {
		if m.Node(n).State != NodeDead {
			count++
		}
	}
	return count
}

// removalRank orders the states of nodes by which replicas to remove first: those on dead nodes have the highest rank.
func (s NodeState) removalRank() int {
	return slices.Index([]NodeState{NodeActive, NodeDraining, NodeDead}, s)
}
