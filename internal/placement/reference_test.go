package placement_test

import (
	"fmt"
	"math"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// reference knows what a placement of some shards should be by other means than the planner: shares by bisection, the fewest
// moves by trying everything.
type reference struct {
	shards   []placement.Shard
	wanted   int             // voters of each
	nodes    []katakv.NodeID // the active ones
	zone     []string
	weight   []float64
	replicas int // voters that each can have
	zoneCap  int
	share    []float64
	load     []int // for the caller to count in
}

// newReferences returns one for all shards, or one for the meta shard and one for the others where their replicas differ.
func newReferences(m *placement.Map) []*reference {
	meta := m.Settings.Replicas
	if m.ActiveNodes() >= 3 {
		meta = max(meta, 3)
	}
	if meta == m.Settings.Replicas {
		return []*reference{newReference(m, m.Shards, meta)}
	}
	return []*reference{newReference(m, m.Shards[:1], meta), newReference(m, m.Shards[1:], m.Settings.Replicas)}
}

func newReference(m *placement.Map, of []placement.Shard, wanted int) *reference {
	r := &reference{shards: of, wanted: wanted}
	sizes := map[string]int{}
	for _, n := range m.Nodes {
		if n.State == placement.NodeActive {
			r.nodes, r.zone, r.weight = append(r.nodes, n.ID), append(r.zone, n.Zone), append(r.weight, float64(n.Weight))
			sizes[n.Zone]++
		}
	}
	r.replicas = min(wanted, len(r.nodes))
	for capacity := 0; capacity < r.replicas; {
		r.zoneCap++
		capacity = 0
		for _, size := range sizes {
			capacity += min(size, r.zoneCap)
		}
	}
	r.load = make([]int, len(r.nodes))
	shards := float64(len(of))
	r.share = make([]float64, len(r.nodes))
	zoneLevel := map[string]float64{}
	for zone := range sizes {
		zoneLevel[zone] = bisect(func(level float64) bool { return r.inZone(zone, level, shards) <= float64(r.zoneCap)*shards })
	}
	level := bisect(func(level float64) bool {
		sum := 0.0
		for zone := range sizes {
			sum += r.inZone(zone, min(level, zoneLevel[zone]), shards)
		}
		return sum <= float64(r.replicas)*shards
	})
	for i := range r.nodes {
		r.share[i] = min(shards, r.weight[i]*min(level, zoneLevel[r.zone[i]]))
	}
	return r
}

// inZone adds up what the nodes of a zone have if a unit of weight has level places and no node more than all shards.
func (r *reference) inZone(zone string, level, shards float64) float64 {
	sum := 0.0
	for i, z := range r.zone {
		if z == zone {
			sum += min(shards, level*r.weight[i])
		}
	}
	return sum
}

// bisect returns the largest number that holds.
func bisect(holds func(float64) bool) float64 {
	low, high := 0.0, 1e6
	for range 100 {
		if middle := (low + high) / 2; holds(middle) {
			low = middle
		} else {
			high = middle
		}
	}
	return low
}

// allowed reports whether no zone has more of these nodes than it must.
func (r *reference) allowed(nodes []int) bool {
	in := map[string]int{}
	for _, n := range nodes {
		if in[r.zone[n]]++; in[r.zone[n]] > r.zoneCap {
			return false
		}
	}
	return true
}

// fair reports whether every node has its share, rounded down or up.
func (r *reference) fair(load []int) bool {
	const dust = 1e-6
	for i, share := range r.share {
		if l := float64(load[i]); l < math.Floor(share+dust) || l > math.Ceil(share-dust) {
			return false
		}
	}
	return true
}

// fewestMoves tries every placement of every shard, and keeps the cheapest way to each distribution of replicas.
func fewestMoves(r *reference) int {
	best := map[string]int{fmt.Sprint(make([]int, len(r.nodes))): 0}
	loads := map[string][]int{fmt.Sprint(make([]int, len(r.nodes))): make([]int, len(r.nodes))}
	for i := range r.shards {
		nextBest, nextLoads := map[string]int{}, map[string][]int{}
		for _, nodes := range subsets(len(r.nodes), r.replicas) {
			if !r.allowed(nodes) {
				continue
			}
			cost := r.moves(&r.shards[i], nodes)
			for key, load := range loads {
				sum := slices.Clone(load)
				for _, n := range nodes {
					sum[n]++
				}
				to := fmt.Sprint(sum)
				if old, ok := nextBest[to]; !ok || best[key]+cost < old {
					nextBest[to], nextLoads[to] = best[key]+cost, sum
				}
			}
		}
		best, loads = nextBest, nextLoads
	}
	fewest := math.MaxInt
	for key, load := range loads {
		if r.fair(load) {
			fewest = min(fewest, best[key])
		}
	}
	return fewest
}

// moves counts what it takes to bring a shard to these nodes, when each move adds one, removes one, or both.
func (r *reference) moves(s *placement.Shard, nodes []int) int {
	added := 0
	for _, n := range nodes {
		if _, ok := s.ReplicaOn(r.nodes[n]); !ok {
			added++
		}
	}
	// Replicas on other nodes may stay only as far as active nodes are missing.
	stay := r.wanted - r.replicas
	removed := len(s.Replicas) + added - len(nodes)
	return max(added, removed-stay)
}

// subsets returns all ways to choose size of count.
func subsets(count, size int) [][]int {
	if size == 0 {
		return [][]int{nil}
	}
	var all [][]int
	for last := size - 1; last < count; last++ {
		for _, rest := range subsets(last, size-1) {
			all = append(all, append(slices.Clone(rest), last))
		}
	}
	return all
}
