package placement

import (
	"cmp"
	"slices"
)

const (
	// smallDataBytes is the amount of data below which sizes mean ever less: disks hardly notice them, and they are
	// measured badly.
	smallDataBytes = 64 << 20
	// A shard counts as at least 1/minWeightShare of the mean size, so that empty ones do not all gather on one node.
	minWeightShare = 16
	// shareUnits is the resolution at which [sharing] divides the data, and at which it sees capacities.
	shareUnits = 1 << 20
)

// packing places the shards of a group by their sizes. It serves where [flow], which counts replicas, cannot: when
// shards or disks differ, or space is short. Nodes and shards are numbered from 0.
//
// It changes the members that the shards have in three steps: [packing.repair], [packing.relieve] and
// [packing.balance]. The later steps leave a shard alone that an earlier one has changed.
type packing struct {
	*sharing // for its zones
	want     int
	shards   []packedShard
	nodes    []packedNode
}

// packedShard is a shard of a packing.
type packedShard struct {
	bytes int64
	// weight is the size by which it is balanced.
	weight float64
	// before are the active nodes that were members.
	before, members []int
	// liveCopies orders repairs, as in [urgentMoves].
	liveCopies int
	// fixed is set if the shard has a move under way or a repair, or is the meta shard.
	fixed bool
}

// packedNode is an active node of a packing.
type packedNode struct {
	// room is how many bytes it can still take. A move that is no repair must leave margin of that.
	room, margin int64
	// excess is how many bytes must leave because the disk is short of space.
	excess int64
	// load is the weight of its shards, and share the part of all weight that it should have.
	load, share float64
	// movable are its shards that are not fixed, the lightest first.
	movable    []int
	unreliable bool
}

// fullness returns the load of the node after a change, as a multiple of its share.
func (n *packedNode) fullness(change float64) float64 { return (n.load + change) / n.share }

// leastWeight returns what a smaller data shard counts as.
func (ms *Measurements) leastWeight(m *Map) float64 {
	total := int64(0)
	for i := range m.Shards {
		total += ms.Sizes[m.Shards[i].ID]
	}
	return float64(max(total/minWeightShare, smallDataBytes-total)) / float64(len(m.Shards)-1)
}

// weightOf returns the size by which a shard is balanced. The meta shard has none.
func (p *planner) weightOf(s *Shard) float64 {
	if s.Slots == nil {
		return 0
	}
	return max(float64(p.ms.Sizes[s.ID]), p.leastWeight)
}

// capacities returns [Disk.Capacity] of each active node. One without a measurement gets the median of the others.
func (p *planner) capacities() []float64 {
	capacities := make([]float64, len(p.nodes))
	var known []float64
	for at := range p.nodes {
		if disk := p.ms.Nodes[p.nodes[at].ID].Disk; disk != (Disk{}) {
			capacities[at] = float64(disk.Capacity())
			known = append(known, capacities[at])
		}
	}
	usual := 1.0
	if len(known) > 0 {
		slices.Sort(known)
		usual = known[len(known)/2]
	}
	for at := range capacities {
		capacities[at] = cmp.Or(capacities[at], usual)
	}
	return capacities
}

// pack returns the members of each of the shards, which have the active members before and should have replicas.
func (p *planner) pack(shards []*Shard, before [][]int, replicas int) [][]int {
	k := &packing{sharing: p.capacitySharing(replicas), want: replicas}
	total := 0.0
	for i, s := range shards {
		k.shards = append(k.shards, packedShard{
			bytes: p.ms.Sizes[s.ID], weight: p.weightOf(s), before: before[i], members: slices.Clone(before[i]),
			liveCopies: p.m.liveCopies(s), fixed: s.Slots == nil || s.Move != nil || s.Splitting,
		})
		total += k.shards[i].weight
	}
	for at, share := range k.divide(shareUnits * replicas) {
		n := p.packedNode(at)
		n.share = max(total*float64(share.most)/shareUnits, 1)
		k.nodes = append(k.nodes, n)
	}
	k.repair()
	if p.ms.covers(p.m) {
		k.listMovable()
		k.relieve()
		k.balance()
	}
	members := make([][]int, len(shards))
	for i := range members {
		members[i] = k.shards[i].members
	}
	return members
}

// capacitySharing returns the sharing of all data, in shareUnits, by the capacities of the nodes.
func (p *planner) capacitySharing(replicas int) *sharing {
	s, capacities := newSharing(p.nodes, shareUnits, replicas), p.capacities()
	for at := range capacities {
		capacities[at] *= float64(s.weight[at])
	}
	largest := slices.Max(capacities)
	for at, capacity := range capacities {
		s.weight[at] = max(int(capacity/largest*shareUnits), 1)
	}
	return s
}

// packedNode returns the node at a position, without its load and its share.
func (p *planner) packedNode(at int) packedNode {
	id := p.nodes[at].ID
	space, measured := p.ms.Nodes[id]
	n := packedNode{room: p.rooms[id], margin: space.margin()}
	n.unreliable = slices.Contains(p.ms.Unreliable, id) || p.ms.Nodes != nil && !measured
	if space.Disk == (Disk{}) || !slices.Contains(p.ms.Full, id) {
		return n
	}
	// Enough must leave for a second margin. Then a little growth does not make the disk short again.
	n.excess = n.margin - n.room
	for _, shard := range space.Stored {
		s := p.m.Shard(shard)
		if s == nil || !slices.Contains(p.m.nodesAfterMove(s), id) {
			n.excess -= p.ms.Sizes[shard]
		}
	}
	return n
}

// repair gives each shard the wanted number of members, within the limit per zone. The most endangered shards choose
// first, and among those the largest, which are the hardest to fit. A shard that fits nowhere still gets a member, so
// that the plan can name the move that waits.
func (k *packing) repair() {
	order := make([]int, len(k.shards))
	for i := range k.shards {
		order[i] = i
		for _, n := range k.shards[i].members {
			k.nodes[n].load += k.shards[i].weight
		}
	}
	slices.SortStableFunc(order, func(a, b int) int {
		s, t := &k.shards[a], &k.shards[b]
		return cmp.Or(cmp.Compare(s.liveCopies, t.liveCopies), cmp.Compare(t.bytes, s.bytes))
	})
	for _, i := range order {
		s := &k.shards[i]
		for n := k.surplusMember(s); n >= 0; n = k.surplusMember(s) {
			k.drop(s, n)
			s.fixed = true
		}
		for len(s.members) < k.want {
			k.add(s, k.bestTarget(s, -1))
			s.fixed = true
		}
	}
}

// surplusMember returns the fullest member that is one too many for its zone, or else for the shard, or -1.
func (k *packing) surplusMember(s *packedShard) int {
	surplus := slices.DeleteFunc(slices.Clone(s.members), func(n int) bool {
		return countInZone(s.members, k.zone, k.zone[n]) <= k.zoneCap
	})
	if len(surplus) == 0 && len(s.members) > k.want {
		surplus = s.members
	}
	if len(surplus) == 0 {
		return -1
	}
	return slices.MaxFunc(surplus, k.compareFullness)
}

func (k *packing) compareFullness(a, b int) int {
	return cmp.Compare(k.nodes[a].fullness(0), k.nodes[b].fullness(0))
}

// bestTarget returns the node that should take the shard's replica from source, or a new replica if source is -1. It
// prefers nodes with room, then reliable ones, then the one that will be the least full. It returns -1 if the zones
// allow none, which cannot happen for a new replica.
func (k *packing) bestTarget(s *packedShard, source int) int {
	best, bestObstacles, bestFullness := -1, 0, 0.0
	for at := range k.nodes {
		n, needed := &k.nodes[at], s.bytes
		if source >= 0 {
			needed += n.margin
		}
		obstacles, fullness := 0, n.fullness(s.weight)
		if n.room < needed {
			obstacles += 2
		}
		if n.unreliable {
			obstacles++
		}
		isBetter := best < 0 || cmp.Or(obstacles-bestObstacles, cmp.Compare(fullness, bestFullness)) < 0
		if isBetter && mayHandOver(s.members, k.zone, k.zoneCap, source, at) {
			best, bestObstacles, bestFullness = at, obstacles, fullness
		}
	}
	return best
}

// listMovable fills [packedNode.movable].
func (k *packing) listMovable() {
	for i := range k.shards {
		if k.shards[i].fixed {
			continue
		}
		for _, n := range k.shards[i].members {
			k.nodes[n].movable = append(k.nodes[n].movable, i)
		}
	}
	for at := range k.nodes {
		slices.SortFunc(k.nodes[at].movable, k.compareWeights)
	}
}

func (k *packing) compareWeights(a, b int) int {
	return cmp.Or(cmp.Compare(k.shards[a].weight, k.shards[b].weight), a-b)
}

// relieve moves replicas off the disks that are short of space, the largest first. Their shares do not show that if
// logs, indexes or garbage take the space.
func (k *packing) relieve() {
	for source := range k.nodes {
		n := &k.nodes[source]
		for _, shard := range slices.Backward(slices.Clone(n.movable)) {
			if n.excess <= 0 {
				break
			}
			target := k.bestTarget(&k.shards[shard], source)
			if target >= 0 && k.mayMove(shard, source, target) {
				k.move(shard, source, target)
				n.excess -= k.shards[shard].bytes
			}
		}
	}
}

// mayMove reports whether zones and space allow a move that is no repair.
func (k *packing) mayMove(shard, source, target int) bool {
	s, n := &k.shards[shard], &k.nodes[target]
	return n.room-n.margin >= s.bytes && mayHandOver(s.members, k.zone, k.zoneCap, source, target)
}

// move hands a replica of a shard that is not fixed to another node.
func (k *packing) move(shard, source, target int) {
	from, to := &k.nodes[source], &k.nodes[target]
	k.drop(&k.shards[shard], source)
	at, _ := slices.BinarySearchFunc(from.movable, shard, k.compareWeights)
	from.movable = slices.Delete(from.movable, at, at+1)

	k.add(&k.shards[shard], target)
	at, _ = slices.BinarySearchFunc(to.movable, shard, k.compareWeights)
	to.movable = slices.Insert(to.movable, at, shard)
}

func (k *packing) drop(s *packedShard, node int) {
	s.members = remove(s.members, node)
	k.nodes[node].load -= s.weight
}

// add makes a node a member. A replica that does not fit will wait, and so leaves the room to smaller ones.
func (k *packing) add(s *packedShard, node int) {
	n := &k.nodes[node]
	s.members = append(s.members, node)
	n.load += s.weight
	if n.room >= s.bytes && !slices.Contains(s.before, node) {
		n.room -= s.bytes
	}
}
