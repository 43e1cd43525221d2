package failover

import (
	"slices"
	"time"
)

// Gaps are the gaps of several trials.
type Gaps []time.Duration

// Median returns the median, the upper one of two; zero if there are no gaps.
func (g Gaps) Median() time.Duration {
	if len(g) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(g))
	return sorted[len(sorted)/2]
}

// Max returns the longest gap; zero if there are none.
func (g Gaps) Max() time.Duration { return slices.Max(append(Gaps{0}, g...)) }
