package eviction

import "slices"

const (
	// thresholdRanks is about how many ranks of a cycle are kept. They place the threshold within 1 % of the keys.
	thresholdRanks = 1024
	// firstCycleSteps cuts the first cycle over a large database short, because nothing is evicted during it.
	firstCycleSteps = maxSearchSteps / 2
)

// threshold learns from each cycle over the keys under a size limit from which rank on the next cycle evicts.
// One sample cannot tell that: it consists of neighbors, which may all be in use.
type threshold struct {
	rank  uint64
	known bool
	cycle cycleRanks
	// chosen holds keys that have reached the threshold, but whose space was not needed yet.
	chosen []Candidate
}

// cycleRanks describes the candidates of the current cycle.
type cycleRanks struct {
	// ranks has those of evenly spaced candidates.
	ranks []uint64
	// Of the candidates that were seen, some have reached the threshold. Of those, some were futile to evict, because
	// an entry that is not applied yet writes or deletes them.
	seen, reached, futile int
	steps                 int
}

func (t *threshold) reachedBy(rank uint64) bool { return t.known && rank >= t.rank }

// observe records a sample that took so many steps. A whole cycle has about population candidates.
func (t *threshold) observe(group []Candidate, steps, population int) {
	if !t.known {
		population = min(population, firstCycleSteps)
	}
	c, spacing := &t.cycle, population/thresholdRanks+1
	c.steps += steps
	for i := range group {
		if c.seen%spacing == 0 {
			c.ranks = append(c.ranks, group[i].rank)
		}
		c.seen++
		if t.reachedBy(group[i].rank) {
			c.reached++
		}
	}
}

// cycleComplete reports whether the current cycle has seen enough to set the threshold.
func (t *threshold) cycleComplete(population int) bool {
	cutShort := !t.known && t.cycle.steps >= firstCycleSteps
	return t.cycle.seen > 0 && (t.cycle.seen >= population || cutShort)
}

// advance ends a complete cycle. It sets the threshold so that the next one evicts the given fraction of the keys.
func (t *threshold) advance(fraction float64) {
	c := &t.cycle
	// The worst keys of this cycle are gone, so the threshold moves past them. But it ignores evictions beyond the
	// fraction. They are of new keys that rank badly from the start, as under LFU, and more of those will come:
	// moving past them in every cycle would reach the best keys in the end.
	seen := float64(c.seen)
	gone := min(float64(c.reached)/seen, float64(c.futile)/seen+fraction)
	kept := max(1-gone-fraction, 0)
	slices.Sort(c.ranks)
	t.rank, t.known = c.ranks[int(kept*float64(len(c.ranks)))], true
	t.cycle = cycleRanks{ranks: c.ranks[:0]}
}
