package require_test

import (
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
)

func TestShrink(t *testing.T) {
	steps := make([]int, 99)
	for i := range steps {
		steps[i] = i
	}
	for _, want := range [][]int{{0}, {98}, {7, 8, 70}, {}} {
		got := require.Shrink(steps, func(steps []int) bool {
			return !slices.ContainsFunc(want, func(step int) bool { return !slices.Contains(steps, step) })
		})
		if !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}
