package simcheck_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/testbed/checktest"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

func TestChanges(t *testing.T) {
	l := &simcheck.Logs{}
	commits := simcheck.NewCommits(l)
	c := simcheck.NewChanges(commits)
	log := entries(1, 100, 1, 1, 1, 2, 2, 2) // the one at index 4 changes nothing, the last is not committed
	checktest.WantError(t, l.Append(m1, log))
	for _, e := range entries(4, 7, 1, 1) { // from a leader that did not commit them
		c.Logged(1, e, true)
	}
	for _, e := range log {
		c.Logged(1, e, e.Index != 4)
	}
	checktest.WantError(t, commits.Committed(m1, 5, 2))

	got := func(indexes ...katakv.Index) (changes []simcheck.Change) {
		for _, index := range indexes {
			changes = append(changes, simcheck.Change{Index: index, Hash: 100 + uint64(index)})
		}
		return changes
	}
	half := got(1, 2, 3)
	half[1].Hash++ // half a transaction has another hash than the whole
	for name, test := range map[string]struct {
		from, next katakv.Index
		got        []simcheck.Change
		want       []string
	}{
		"all":               {1, 6, got(1, 2, 3, 5), nil},
		"some":              {2, 4, got(2, 3), nil},
		"nothing new":       {6, 6, nil, nil},
		"a gap":             {1, 6, got(1, 3, 5), []string{"s1", "lacks", "index 2 of term 1"}},
		"the end missing":   {1, 4, got(1, 2), []string{"lacks", "index 3"}},
		"twice":             {1, 6, got(1, 2, 2, 3, 5), []string{"index 2 after index 2"}},
		"out of order":      {1, 6, got(1, 3, 2, 5), []string{"lacks", "index 2"}},
		"again":             {3, 6, got(2, 3, 5), []string{"index 2 after index 2"}},
		"half":              {1, 4, half, []string{"another change at index 2"}},
		"not committed":     {5, 7, got(5, 6), []string{"up to index 6", "only 5"}},
		"beyond the end":    {5, 6, got(5, 6), []string{"has index 6", "continue at 6"}},
		"changes that lost": {4, 6, []simcheck.Change{{Index: 4, Hash: 11}, {Index: 5, Hash: 12}}, []string{"another change"}},
	} {
		t.Run(name, func(t *testing.T) { checktest.WantError(t, c.Read(1, test.from, test.next, test.got), test.want...) })
	}
}
