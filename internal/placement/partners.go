package placement

import (
	"slices"

	"github.com/katakv/katakv"
)

// ringWidth is how many nodes before and after it, in the order of ids, each node probes, whatever replicas they hold.
// So every node is monitored, also one without replicas, and the probed pairs connect all nodes. In a cluster of up to
// seven nodes, each probes all others.
const ringWidth = 3

// Partners returns the nodes that self probes continuously for failure detection: those with which it shares a shard,
// and its [Map.RingNeighbours]. The relation is symmetric. However large the cluster is, a node has at most six
// partners besides the other replicas of its shards.
func (m *Map) Partners(self katakv.NodeID) []katakv.NodeID {
	partners := m.RingNeighbours(self)
	for i := range m.Shards {
		if _, here := m.Shards[i].ReplicaOn(self); !here {
			continue
		}
		for _, r := range m.Shards[i].Replicas {
			if r.Node != self {
				partners = append(partners, r.Node)
			}
		}
	}
	slices.Sort(partners)
	return slices.Compact(partners)
}

// RingNeighbours returns the ringWidth nodes on each side of self in the ring of all nodes, ordered by id. Probes and
// gossip between these neighbors connect all nodes, even those that share no shard.
func (m *Map) RingNeighbours(self katakv.NodeID) (neighbours []katakv.NodeID) {
	at := slices.IndexFunc(m.Nodes, func(n Node) bool { return n.ID == self })
	for distance := 1; at >= 0 && distance <= ringWidth; distance++ {
		// Adding a multiple of the ring's length keeps the index from being negative.
		for _, i := range [...]int{at + distance, at - distance + len(m.Nodes)*ringWidth} {
			if id := m.Nodes[i%len(m.Nodes)].ID; id != self && !slices.Contains(neighbours, id) {
				neighbours = append(neighbours, id)
			}
		}
	}
	return neighbours
}
