package placement

import (
	"slices"

	"github.com/katakv/katakv/internal/base/invariant"
)

// spread returns the nodes (by position) for the replicas of each shard of a new cluster. It guarantees, in this order:
//
//  1. the replicas of a shard are on distinct nodes;
//  2. no zone holds more replicas of a shard than it must: one each when there are enough zones;
//  3. every node has its fair share, rounded down or up (see [sharing]);
//  4. any two nodes have about equally many shards in common, so that the work of a lost node is spread over all
//     others.
//
// It first chooses a quota of replicas for each node, then fills one shard after the other. With m shards left to fill,
// quotas q, and at most c replicas of a shard in one zone, the rest can be filled exactly if
//
//	q[i] <= m for each node, sum of q over a zone <= c*m for each zone, sum of q = replicas*m
//
// (Give every shard the fraction q[i]/m; flows with integral bounds have integral solutions.) So each shard must take
// those nodes and zones that would otherwise break this condition for m-1. The other nodes are free to choose.
func spread(nodes []Node, shards, replicas int) [][]int {
	s := newSpreader(newSharing(nodes, shards, replicas), replicas)
	members := make([][]int, shards)
	for i := range members {
		members[i] = s.fill(shards - i)
	}
	return members
}

// spreader fills the shards of a new cluster one after the other.
type spreader struct {
	*sharing
	replicas int

	// Replicas still to be placed.
	quota     []int // by node
	zoneQuota []int // by zone

	pairs [][]int32 // by two nodes: how many shards they have in common so far

	// The shard that is being filled.
	chosen     []int  // its nodes so far
	isChosen   []bool // by node
	zoneChosen []int  // by zone: how many of the nodes are in it
}

// newSpreader chooses the quotas of all nodes, and starts with no shard filled.
func newSpreader(d *sharing, replicas int) *spreader {
	nodes, zones := len(d.weight), 1+slices.Max(d.zone)
	s := &spreader{
		sharing: d, replicas: replicas, quota: make([]int, nodes), zoneQuota: make([]int, zones),
		isChosen: make([]bool, nodes), zoneChosen: make([]int, zones),
	}
	for range nodes {
		s.pairs = append(s.pairs, make([]int32, nodes))
	}
	s.setQuotas()
	return s
}

// setQuotas sets how many replicas each node of a new cluster gets. It rounds the fair shares down, and then rounds
// some up until all replicas have a node, with no zone above its limit. Nodes with the least quota for their weight are
// rounded up first.
func (s *spreader) setQuotas() {
	left := s.shards * s.replicas
	shares := s.divide(left)
	var up []int
	for i, share := range shares {
		s.quota[i] = share.least
		s.zoneQuota[s.zone[i]] += share.least
		left -= share.least
		if share.most > share.least {
			up = append(up, i)
		}
	}
	slices.SortStableFunc(up, func(a, b int) int { return s.quota[a]*s.weight[b] - s.quota[b]*s.weight[a] })
	for _, i := range up {
		if left > 0 && s.zoneQuota[s.zone[i]] < s.zoneCap*s.shards {
			s.quota[i]++
			s.zoneQuota[s.zone[i]]++
			left--
		}
	}
	invariant.Check(left == 0, "%d replicas have no node", left)
}

// fill chooses the nodes for the replicas of the next shard of a new cluster, deducts them from the quotas, and returns
// them in ascending order. left is the number of shards not yet filled, including this one.
func (s *spreader) fill(left int) []int {
	s.chosen = nil
	clear(s.isChosen)
	clear(s.zoneChosen)
	// Forced choices come first. A later shard can take only one replica of a node's quota, and zoneCap of a zone's, so
	// this shard must take whatever the later ones cannot.
	for i, q := range s.quota {
		if q == left {
			s.choose(i)
		}
	}
	for z, q := range s.zoneQuota {
		for must := q - s.zoneCap*(left-1); s.zoneChosen[z] < must; {
			s.choose(s.best(func(i int) bool { return s.zone[i] == z }))
		}
	}
	for len(s.chosen) < s.replicas {
		s.choose(s.best(func(i int) bool { return s.zoneChosen[s.zone[i]] < s.zoneCap }))
	}
	invariant.Check(len(s.chosen) == s.replicas, "shard has %d nodes, want %d", len(s.chosen), s.replicas)
	for _, i := range s.chosen {
		s.quota[i]--
		s.zoneQuota[s.zone[i]]--
	}
	slices.Sort(s.chosen)
	return s.chosen
}

// choose gives node i a replica of the shard that is being filled for a new cluster. It counts one more shard in common
// with each node chosen before (pairs), by which later shards avoid the same combinations, and one more replica in the
// node's zone.
func (s *spreader) choose(i int) {
	for _, other := range s.chosen {
		s.pairs[i][other]++
		s.pairs[other][i]++
	}
	s.chosen = append(s.chosen, i)
	s.isChosen[i] = true
	s.zoneChosen[s.zone[i]]++
}

// best returns the node for the next replica of the shard that is being filled: the allowed node with the largest quota
// left. Among equals it prefers the one that has the fewest shards in common with the nodes already chosen, so that the
// work of a lost node is spread over many others, and then the first.
func (s *spreader) best(allowed func(int) bool) int {
	best, bestShared := -1, int32(0)
	for i, q := range s.quota {
		if q == 0 || s.isChosen[i] || !allowed(i) || best >= 0 && q < s.quota[best] {
			continue
		}
		shared := int32(0)
		for _, other := range s.chosen {
			shared += s.pairs[i][other]
		}
		if best < 0 || q > s.quota[best] || shared < bestShared {
			best, bestShared = i, shared
		}
	}
	invariant.Check(best >= 0, "no node left for a shard with %d of %d replicas", len(s.chosen), s.replicas)
	return best
}
