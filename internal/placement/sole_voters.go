package placement

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
)

// A shard with one voter depends on one node, and a shard with two voters depends on both. So a second node makes a
// cluster less available, whether it takes over some of the only replicas or votes beside them. Unless the user has
// chosen one or two replicas, shards therefore keep their only voter until they can get two more in one step.

// tolerantVoters is the least number of voters that keep a quorum when one of them is lost.
const tolerantVoters = 3

// placeUnreplicated returns the node for each shard's only replica, in a cluster that was created with one node and
// does not have the nodes for [Growth.Replicas] yet. Rebalancing would make the cluster depend on two nodes, so
// replicas stay where they are. Those on draining and dead nodes all go to the node that has the most already.
func (p *planner) placeUnreplicated() [][]int {
	members, held := make([][]int, len(p.m.Shards)), make([]int, len(p.nodes))
	for i := range members {
		if active := p.positions(p.m.nodesAfterMove(&p.m.Shards[i])); len(active) > 0 {
			members[i] = active[:1]
			held[active[0]]++
		}
	}
	for _, id := range p.ms.Full {
		if at := p.positionOf(id); at >= 0 {
			held[at] = -1 // a node with a nearly full disk is the last choice
		}
	}
	home := slices.Index(held, slices.Max(held))
	for i := range members {
		if members[i] == nil {
			members[i] = []int{home}
		}
	}
	return members
}

// dependsOnOneNode reports whether all shards that cannot lose a voter have only one, on the same node. Otherwise the
// cluster needs several nodes in any case, and a second voter is at least a second copy.
func (m *Map) dependsOnOneNode() bool {
	var needed katakv.NodeID
	for i := range m.Shards {
		nodes := m.nodesAfterMove(&m.Shards[i])
		if len(nodes) >= tolerantVoters {
			continue
		}
		if needed = cmp.Or(needed, nodes[0]); len(nodes) > 1 || nodes[0] != needed {
			return false
		}
	}
	return true
}

// PairAdditions rewrites a result of [Plan] so that a shard goes from one voter to three in one move: with two voters,
// the loss of either node would stop it. If such a shard is to get at least two more replicas, its first two moves
// become one with a [BeginMove.SecondTarget]. Its other moves are left to a later plan, so that none of them can begin
// first.
func PairAdditions(m *Map, plan []BeginMove) []BeginMove {
	paired := make([]BeginMove, 0, len(plan))
	for len(plan) > 0 {
		count := 1
		for count < len(plan) && plan[count].Shard == plan[0].Shard {
			count++
		}
		moves := plan[:count]
		plan = plan[count:]
		if first := moves[0]; count > 1 && first.Source == 0 && moves[1].Source == 0 &&
			len(m.nodesAfterMove(m.Shard(first.Shard))) == 1 {
			first.SecondTarget = moves[1].Target
			moves = []BeginMove{first}
		}
		paired = append(paired, moves...)
	}
	return paired
}
