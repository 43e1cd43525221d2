package slowness

import (
	"cmp"
	"slices"
)

// lowerMedian sorts values, which must not be empty, and returns the highest of the lower half. Of a node's
// measurements to its peers, that is the one on which its quorums depend.
func lowerMedian[T cmp.Ordered](values []T) T {
	slices.Sort(values)
	return values[(len(values)-1)/2]
}

// upperMedian sorts values, which must not be empty, and returns the lowest of the upper half. A node that is much
// worse than that is much worse than more than half of its peers.
func upperMedian[T cmp.Ordered](values []T) T {
	slices.Sort(values)
	return values[len(values)/2]
}
