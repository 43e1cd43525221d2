package placement

import (
	"slices"

	"github.com/katakv/katakv"
)

// PlanLeaders returns the changes that balance shard leaders over the nodes, and nothing if they are balanced. Nodes
// that are not active lead nothing if an active one can. Each active node leads its fair share by weight, give or take
// one shard, as far as its replicas allow; they do once [Plan] finds no more moves, unless zones are uneven. The meta
// shard causes little work, so it is balanced separately and does not count toward a node's share.
//
// A pinned leader stays, and counts toward its node's share. Changing a leader moves no data, so these changes may be
// applied at any time.
func PlanLeaders(m *Map) []SetLeader {
	p := newPlanner(m)
	var plan []SetLeader
	for _, shards := range [][]Shard{m.Shards[:1], m.Shards[1:]} {
		t := newLeaderTable(p, shards)
		balanceLeaders(t.weighted, t.members, t.leaders)
		for i, s := range t.shards {
			if n := t.nodes[t.leaders[i]].ID; n != s.Leader {
				plan = append(plan, SetLeader{Shard: s.ID, Node: n})
			}
		}
	}
	return plan
}

// leaderTable has the shards that an active node can lead. Members and leaders are positions in nodes.
type leaderTable struct {
	nodes    []Node
	weighted []Node // see [planner.leadingNodes]
	shards   []*Shard
	members  [][]int // by shard: the nodes that may lead it
	leaders  []int   // by shard; -1: none
}

func newLeaderTable(p *planner, shards []Shard) *leaderTable {
	t := &leaderTable{nodes: p.nodes, weighted: p.leadingNodes(shards)}
	for i := range shards {
		s := &shards[i]
		leader := s.Leader
		var voters []katakv.NodeID
		for _, r := range s.filter(Replica.MayLead) {
			voters = append(voters, r.Node)
		}
		if pinned := p.m.pinnedLeader(s); pinned != 0 {
			voters, leader = []katakv.NodeID{pinned}, pinned
		}
		if members := p.positions(voters); len(members) > 0 {
			t.shards, t.members = append(t.shards, s), append(t.members, members)
			t.leaders = append(t.leaders, p.positionOf(leader))
		}
	}
	return t
}

// weightScale lets the weights by which nodes lead be fractions of [Node.Weight].
const weightScale = 100

// leadingNodes returns the active nodes with the weights by which they lead the shards. A node with under two thirds of
// its share of replicas by number, as with a small disk or large shards, gets that fraction of its weight. It would
// otherwise have to lead all that it holds, however busy those shards are.
func (p *planner) leadingNodes(shards []Shard) []Node {
	nodes, held, allHeld := slices.Clone(p.nodes), make([]int, len(p.nodes)), 0
	if len(nodes) == 0 {
		return nil
	}
	for i := range shards {
		for _, at := range p.positions(p.m.nodesAfterMove(&shards[i])) {
			held[at]++
			allHeld++
		}
	}
	replicas := min(p.m.Settings.Replicas, len(nodes))
	places := len(shards) * replicas
	for at, share := range newSharing(nodes, len(shards), replicas).divide(places) {
		expected := share.least * allHeld / places // replicas that are still to be rebuilt do not count
		nodes[at].Weight *= weightScale
		if 3*held[at] < 2*expected {
			nodes[at].Weight = max(nodes[at].Weight*held[at]/expected, 1)
		}
	}
	return nodes
}

// balanceLeaders sets the leader of each shard to one of its members (positions in nodes), so that every node leads its
// fair share by weight as nearly as the members allow. It changes as few of the given leaders as it must; -1 means
// none.
//
// First, each shard without a leader gets the member that is farthest below its share. Then leaderships are handed on
// along chains of nodes, as long as one leads from a node to another that leads more than one shard less for its
// weight. As in any assignment problem, the result is as even as possible when no such chain is left.
func balanceLeaders(nodes []Node, members [][]int, leaders []int) {
	b := newLeaderBalancer(nodes, members, leaders)
	for shard, leader := range leaders {
		if leader < 0 {
			best := slices.MinFunc(members[shard], func(m, n int) int { return b.surplus(m) - b.surplus(n) })
			b.leader[shard] = best
			b.led[best] = append(b.led[best], shard)
		}
	}
	for changed := true; changed; { // a chain may open a way for an earlier node
		changed = false
		for from := range nodes {
			for b.handOffOne(from) {
				changed = true
			}
		}
	}
}

// leaderBalancer is the state of balanceLeaders. Nodes and shards are positions from 0.
type leaderBalancer struct {
	members [][]int // by shard: the nodes that may lead it
	leader  []int   // by shard
	nodes   []int   // all nodes
	led     [][]int // by node: the shards it leads
	weight  []int   // by node
	total   int     // sum of all weights
}

func newLeaderBalancer(nodes []Node, members [][]int, leaders []int) *leaderBalancer {
	b := &leaderBalancer{members: members, leader: leaders, led: make([][]int, len(nodes))}
	for i := range nodes {
		b.nodes = append(b.nodes, i)
		b.weight = append(b.weight, nodes[i].Weight)
		b.total += nodes[i].Weight
	}
	for shard, leader := range leaders {
		if leader >= 0 {
			b.led[leader] = append(b.led[leader], shard)
		}
	}
	return b
}

// surplus returns how much more than its fair share a node leads. The unit is 1/total of a shard, to stay with
// integers.
func (b *leaderBalancer) surplus(node int) int {
	return len(b.led[node])*b.total - len(b.leader)*b.weight[node]
}

// leadsLess reports whether node leads so much less than the other, for their weights, that one shard more evens them
// out.
func (b *leaderBalancer) leadsLess(node, than int) bool {
	return b.surplus(node)+b.total < b.surplus(than)
}

// handOffOne moves one shard leadership away from node, toward a node that leads fewer shards for its weight. Only a
// node with a replica can lead a shard, so a direct transfer may be impossible. A breadth-first search therefore finds
// the shortest chain of transfers, in which each node in between gains one shard and loses another. It reports false if
// there is no such chain.
func (b *leaderBalancer) handOffOne(node int) bool {
	if !slices.ContainsFunc(b.nodes, func(n int) bool { return b.leadsLess(n, node) }) {
		return false
	}
	// viaShard is, by node, the shard whose leadership comes to the node on the chain, plus one; 0 if no chain reaches
	// it.
	viaShard := make([]int, len(b.led))
	queue := []int{node}
	for len(queue) > 0 {
		n := queue[0]
		queue = queue[1:]
		for _, shard := range b.led[n] {
			for _, next := range b.members[shard] {
				if next == node || viaShard[next] != 0 {
					continue
				}
				viaShard[next] = shard + 1
				if b.leadsLess(next, node) {
					b.handOver(node, next, viaShard)
					return true
				}
				queue = append(queue, next)
			}
		}
	}
	return false
}

// handOver carries out the chain of leadership transfers that handOffOne has found, backward from the node end to the
// node start. viaShard has, for each node on the chain, the index plus one of the shard that it takes over.
func (b *leaderBalancer) handOver(start, end int, viaShard []int) {
	for end != start {
		shard := viaShard[end] - 1
		from := b.leader[shard]
		b.setLeader(shard, end)
		end = from
	}
}

// setLeader gives a shard that has a leader another one.
func (b *leaderBalancer) setLeader(shard, node int) {
	from := b.leader[shard]
	b.led[from] = remove(b.led[from], shard)
	b.led[node] = append(b.led[node], shard)
	b.leader[shard] = node
}
