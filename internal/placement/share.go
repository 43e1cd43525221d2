package placement

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv/internal/base/invariant"
)

// share is a range for the number of replicas on a node: its fair share, rounded down and up.
type share struct{ least, most int }

// sharing divides the replicas of a group of shards among nodes by their weights. Each replica takes one place.
type sharing struct {
	shards  int
	weight  []int // by node
	limit   []int // by node: the most places it may have, at most shards, since it has one replica of each
	zone    []int // by node, numbered by first appearance
	zoneCap int   // most replicas of one shard in one zone
}

// newSharing prepares the computation of each node's fair share of replicas, for that many shards with that many
// replicas each. It numbers the zones, and finds how many replicas of one shard a zone must be allowed to hold.
func newSharing(nodes []Node, shards, replicas int) *sharing {
	d := &sharing{shards: shards}
	numbers := map[string]int{}
	var sizes []int
	for i := range nodes {
		z, ok := numbers[nodes[i].Zone]
		if !ok {
			z = len(sizes)
			numbers[nodes[i].Zone] = z
			sizes = append(sizes, 0)
		}
		sizes[z]++
		d.zone = append(d.zone, z)
		d.weight, d.limit = append(d.weight, nodes[i].Weight), append(d.limit, shards)
	}
	d.zoneCap = smallestZoneCap(sizes, replicas)
	return d
}

// smallestZoneCap returns the lowest limit on a shard's replicas per zone with which all replicas still fit, so that
// the loss of a zone costs as few as possible. sizes has the number of nodes in each zone; a node holds at most one
// replica.
func smallestZoneCap(sizes []int, replicas int) int {
	for c := 1; ; c++ {
		capacity := 0
		for _, size := range sizes {
			capacity += min(c, size)
		}
		if capacity >= replicas {
			return c
		}
		invariant.Check(c < replicas, "%d replicas do not fit on nodes in zones of %v", replicas, sizes)
	}
}

// ratio is how many places one unit of weight gets. It is a fraction, so that no place is lost by rounding.
type ratio struct{ places, weight int }

// divide returns each node's fair share of a total number of replicas (places), in proportion to its weight. What
// exceeds the limit of a node or a zone is divided among all others, again by weight. The caller makes sure that there
// is capacity for all places.
func (d *sharing) divide(places int) []share {
	zones := make([][]int, 1+slices.Max(d.zone))
	for i, z := range d.zone {
		zones[z] = append(zones[z], i)
	}
	full := make([]bool, len(zones))
	common := d.ratioOf(zones, full, places)
	// A full zone stays full: what it cannot take only raises the ratio of the others.
	for changed := true; changed; {
		changed = false
		for z, nodes := range zones {
			if !full[z] && d.exceeds(nodes, common) {
				full[z], changed = true, true
			}
		}
		common = d.ratioOf(zones, full, places)
	}
	shares := make([]share, len(d.weight))
	for z, nodes := range zones {
		r := common
		if full[z] {
			r = d.ratioFor(slices.Clone(nodes), d.zoneCap*d.shards)
		}
		for _, i := range nodes {
			shares[i] = d.shareAt(r, i)
		}
	}
	return shares
}

// ratioOf returns the replicas (places) per unit of weight for the nodes of all zones that are below their limit. Each
// full zone takes exactly its limit, which is subtracted first.
func (d *sharing) ratioOf(zones [][]int, full []bool, places int) ratio {
	var rest []int
	for z, nodes := range zones {
		if full[z] {
			places -= d.zoneCap * d.shards
		} else {
			rest = append(rest, nodes...)
		}
	}
	return d.ratioFor(rest, places)
}

// ratioFor returns the replicas (places) per unit of weight at which the nodes together hold that many places. A node
// that would exceed its limit gets exactly the limit and drops out, which raises the ratio of the others. So it sorts
// nodes, in place: those that reach their limit at a lower ratio come first.
func (d *sharing) ratioFor(nodes []int, places int) ratio {
	slices.SortFunc(nodes, func(a, b int) int { return cmp.Compare(d.weight[b]*d.limit[a], d.weight[a]*d.limit[b]) })
	r := ratio{places: places}
	for _, i := range nodes {
		r.weight += d.weight[i]
	}
	for _, i := range nodes {
		if d.weight[i]*r.places < d.limit[i]*r.weight {
			break // the following nodes have capacity, too
		}
		r.places -= d.limit[i]
		r.weight -= d.weight[i]
	}
	return r
}

// shareAt returns a node's share of replicas: its weight times the ratio, rounded down and up, and at most its limit.
func (d *sharing) shareAt(r ratio, node int) share {
	scaled := d.weight[node] * r.places
	if scaled >= d.limit[node]*r.weight {
		return share{d.limit[node], d.limit[node]}
	}
	return share{scaled / r.weight, (scaled + r.weight - 1) / r.weight}
}

// exceeds reports whether the nodes of a zone would get more replicas at this ratio per weight than a zone may hold.
func (d *sharing) exceeds(nodes []int, r ratio) bool {
	sum := 0 // in places times r.weight, to avoid rounding
	for _, i := range nodes {
		sum += min(d.weight[i]*r.places, d.limit[i]*r.weight)
	}
	return sum > d.zoneCap*d.shards*r.weight
}
