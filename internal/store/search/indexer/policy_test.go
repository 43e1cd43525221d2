package indexer

import (
	"slices"
	"testing"
)

func TestPickGraph(t *testing.T) {
	segments := func(sizes []int) (all []segmentRef) {
		for _, n := range sizes {
			all = append(all, segmentRef{entries: n, bytes: n})
		}
		return all
	}
	for _, c := range []struct {
		name                string
		plain, graphs, want []int
		idle                bool
	}{
		{"too few for a graph", []int{100, 200}, nil, nil, true},
		{"first graph", []int{300, 400}, nil, []int{300, 400}, false},
		{"waits during writes", []int{900}, []int{8000}, nil, false},
		{"grows when idle", []int{900}, []int{8000}, []int{8000, 900}, true},
		{"grows the smallest", []int{900}, []int{1000, 6000}, []int{1000, 900}, false},
		{"shrunken graphs", nil, []int{1000, 2000, 6000}, []int{1000, 2000}, false},
		{"full graph", []int{900}, []int{9500}, []int{900}, true},
		{"only the largest fits", []int{100, 9950}, nil, []int{9950}, true},
	} {
		got := limits{maxSegmentBytes, 10_000}.pickGraph(segments(c.plain), segments(c.graphs), c.idle)
		if !slices.Equal(got, segments(c.want)) {
			t.Errorf("%s: got %+v, want %v", c.name, got, c.want)
		}
	}
}
