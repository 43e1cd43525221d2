package compare

import (
	"cmp"
	"slices"
)

// ringPoints is the number of points of each node on the ring, as in Ketama.
const ringPoints = 160

// modulo is hash(key) mod nodes, with further copies on the next nodes.
type modulo struct{ nodes, copies int }

func (m modulo) appendOwners(owners []int, key digest) []int {
	first := int(key.hash % uint64(m.nodes))
	for i := range m.copies {
		owners = append(owners, (first+i)%m.nodes)
	}
	return owners
}

// ring is consistent hashing: a key belongs to the node of the next point on the ring, its further copies to the next
// other nodes (Karger et al., 1997; with virtual nodes as in Dynamo, 2007).
type ring struct {
	points []point // ascending
	copies int
}

type point struct {
	at   uint64
	node int
}

// newRing puts the points of all nodes on a ring.
func newRing(nodes, copies int) *ring {
	r := &ring{copies: copies}
	for node := range nodes {
		for i := range ringPoints {
			r.points = append(r.points, point{at: mix(uint64(node)<<32 | uint64(i)), node: node})
		}
	}
	slices.SortFunc(r.points, func(a, b point) int { return cmp.Compare(a.at, b.at) })
	return r
}

// appendOwners appends the nodes of a key under consistent hashing: those of the next points on the ring after the
// key's hash. A node has many points, so nodes that are chosen already are skipped.
func (r *ring) appendOwners(owners []int, key digest) []int {
	next, _ := slices.BinarySearchFunc(r.points, key.hash,
		func(p point, hash uint64) int { return cmp.Compare(p.at, hash) })
	for found := 0; found < r.copies; next++ {
		if n := r.points[next%len(r.points)].node; !slices.Contains(owners, n) {
			owners = append(owners, n)
			found++
		}
	}
	return owners
}

// rendezvous gives a key to the nodes with the highest hash of key and node together (Thaler and Ravishankar, 1996).
type rendezvous struct {
	seeds  []uint64 // by node
	copies int
}

func newRendezvous(nodes, copies int) *rendezvous {
	r := &rendezvous{copies: copies}
	for node := range nodes {
		r.seeds = append(r.seeds, mix(uint64(node)))
	}
	return r
}

// appendOwners appends the nodes of a key under rendezvous hashing: those with the highest hash of key and node
// together.
func (r *rendezvous) appendOwners(owners []int, key digest) []int {
	for range r.copies {
		best, highest := -1, uint64(0)
		for node, seed := range r.seeds {
			if score := mix(key.hash ^ seed); (best < 0 || score > highest) && !slices.Contains(owners, node) {
				best, highest = node, score
			}
		}
		owners = append(owners, best)
	}
	return owners
}

// hashKey is FNV-1a followed by mix, since FNV alone leaves the high bits of short keys alike.
func hashKey(key []byte) uint64 {
	hash := uint64(14695981039346656037)
	for _, b := range key {
		hash = (hash ^ uint64(b)) * 1099511628211
	}
	return mix(hash)
}

// mix spreads every bit over all others: the last step of SplitMix64 (Steele, Lea, Flood, 2014).
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
