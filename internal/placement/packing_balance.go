package placement

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

const (
	// Balancing starts when a node's load differs from its share by startDeviation, and continues until all are within
	// stopDeviation. Each step must also gain stopDeviation. Sizes then have to change by twice that before the
	// opposite step pays, so noise moves nothing back and forth.
	startDeviation, stopDeviation = 0.1, 0.05

	// maxSwapRatio is the most that the lighter shard of a swap may weigh, as a share of the heavier. A swap of more
	// similar ones would copy both for a difference that may be only garbage.
	maxSwapRatio = 2.0 / 3
)

// balance moves and swaps replicas until the disks are about equally full, or no step helps. It ends, because each step
// leaves both its nodes less full than the fuller one was.
func (k *packing) balance() {
	if !k.improve(startDeviation) {
		return
	}
	for improved := true; improved; {
		improved = k.improve(stopDeviation)
	}
}

// improve takes steps for the nodes that differ from their shares by more than tolerance, each time for the one that
// differs most. It leaves a node once no step helps it, and reports whether it has taken any.
func (k *packing) improve(tolerance float64) (improved bool) {
	deviation := func(n int) float64 { return math.Abs(k.nodes[n].fullness(0) - 1) }
	byFullness := make([]int, len(k.nodes))
	for n := range byFullness {
		byFullness[n] = n
	}
	for open := slices.Clone(byFullness); len(open) > 0; {
		worst := slices.MaxFunc(open, func(a, b int) int { return cmp.Compare(deviation(a), deviation(b)) })
		if deviation(worst) <= tolerance {
			break
		}
		slices.SortStableFunc(byFullness, k.compareFullness)
		helped := k.moveOversized(worst) || k.tryPartners(worst, byFullness, k.moveOne) ||
			k.tryPartners(worst, byFullness, k.swapTwo)
		if helped {
			improved = true
		} else {
			open = remove(open, worst)
		}
	}
	return improved
}

// tryPartners calls step for a node and one other after another, the most different first, until it returns true.
func (k *packing) tryPartners(node int, byFullness []int, step func(fuller, emptier int) bool) bool {
	isOverfull := k.nodes[node].fullness(0) > 1
	for i := range byFullness {
		fuller, emptier := node, byFullness[i]
		if !isOverfull {
			fuller, emptier = byFullness[len(byFullness)-1-i], node
		}
		if k.mostUseful(fuller, emptier) <= 0 {
			return false
		}
		if step(fuller, emptier) {
			return true
		}
	}
	return false
}

// mostUseful returns the most weight that one node can hand to another, so that this stays less full than the first
// one was, by stopDeviation.
func (k *packing) mostUseful(fuller, emptier int) float64 {
	to := &k.nodes[emptier]
	return (k.nodes[fuller].fullness(0)-stopDeviation)*to.share - to.load
}

// moveOversized moves a shard that exceeds its node's share all by itself. It has to leave in any case, and the smaller
// ones may then stay.
func (k *packing) moveOversized(source int) bool {
	n := &k.nodes[source]
	if len(n.movable) == 0 {
		return false
	}
	shard := n.movable[len(n.movable)-1]
	s := &k.shards[shard]
	if s.weight <= (1+startDeviation)*n.share {
		return false
	}
	target := k.bestTarget(s, source)
	helps := target >= 0 && s.weight <= k.mostUseful(source, target) && k.mayMove(shard, source, target)
	if helps {
		k.move(shard, source, target)
	}
	return helps
}

// moveOne moves the heaviest shard that takes neither node far past its share, since later steps would have to undo
// that. If there is none, it moves the lightest one that helps.
func (k *packing) moveOne(fuller, emptier int) bool {
	from, to := &k.nodes[fuller], &k.nodes[emptier]
	useful := k.upTo(from.movable, k.mostUseful(fuller, emptier))
	exact := k.upTo(useful, min(from.load-(1-stopDeviation)*from.share, (1+stopDeviation)*to.share-to.load))
	for i := range useful {
		shard := useful[i]
		if i < len(exact) {
			shard = exact[len(exact)-1-i]
		}
		if k.mayMove(shard, fuller, emptier) {
			k.move(shard, fuller, emptier)
			return true
		}
	}
	return false
}

// swapTwo exchanges a shard of the fuller node for a lighter one. It takes the pair that copies the least.
func (k *packing) swapTwo(fuller, emptier int) bool {
	from, to := &k.nodes[fuller], &k.nodes[emptier]
	least, most := stopDeviation*from.share, k.mostUseful(fuller, emptier)
	for _, heavy := range from.movable {
		if !k.mayMove(heavy, fuller, emptier) {
			continue
		}
		weight := k.shards[heavy].weight
		for _, light := range k.upTo(to.movable, min(weight-least, weight*maxSwapRatio)) {
			if weight-k.shards[light].weight <= most && k.mayMove(light, emptier, fuller) {
				k.move(heavy, fuller, emptier)
				k.move(light, emptier, fuller)
				return true
			}
		}
	}
	return false
}

// upTo returns the shards of a sorted list that have at most a weight.
func (k *packing) upTo(shards []int, weight float64) []int {
	return shards[:sort.Search(len(shards), func(i int) bool { return k.shards[shards[i]].weight > weight })]
}
