package pebble

import (
	"slices"
	"testing"
)

func TestTombstoneWatch(t *testing.T) {
	const enough = DefaultFlushDeletions
	rounds := func(n int, deletions, wasted int64) []tombstoneCounts {
		return slices.Repeat([]tombstoneCounts{{deletions, wasted}}, n)
	}
	for _, tt := range []struct {
		name   string
		rounds []tombstoneCounts // what each round adds to the totals
		want   []int             // the rounds with a flush, from 0
	}{
		{"idle", rounds(100, 0, 0), nil},
		{"too few deletions", slices.Concat(rounds(1, enough-1, 0), rounds(100, 0, 0)), nil},
		{"deletions end", slices.Concat(rounds(1, enough, 0), rounds(100, 0, 0)), []int{quietRounds}},
		{"deletions nearly end", slices.Concat(rounds(1, enough, 0), rounds(100, quietDeletions, 0)), []int{quietRounds}},
		{"deletions continue", slices.Concat(rounds(1, enough, 0), rounds(100, quietDeletions+1, 0)), nil},
		{"deletions slow scans", rounds(2, longSkip, wastedSteps/2), []int{1}},
		{"scans are slow without deletions", rounds(100, 0, wastedSteps), nil},
		{"flushes are spaced", rounds(2*restRounds+1, longSkip, wastedSteps), []int{0, restRounds, 2 * restRounds}},
	} {
		var w tombstoneWatch
		var total tombstoneCounts
		var got []int
		for i, added := range tt.rounds {
			total.deletions += added.deletions
			total.wasted += added.wasted
			if w.flushDue(total, enough) {
				got = append(got, i)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got flushes in the rounds %v, want %v", tt.name, got, tt.want)
		}
	}
}
