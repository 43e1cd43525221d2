package simcheck_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/simcheck"
)

func TestCuts(t *testing.T) {
	for _, tt := range []struct {
		name  string
		cut   simcheck.Indexes
		wrong string // part of the error; "": there is none
	}{
		{"before both writes", simcheck.Indexes{1: 4, 2: 6}, ""},
		{"between them", simcheck.Indexes{1: 5, 2: 6}, ""},
		{"after both", simcheck.Indexes{1: 5, 2: 7}, ""},
		{"the second without the first", simcheck.Indexes{1: 4, 2: 7}, "has the write at s2:7, but not the entry at s1:5"},
		{"before a split", simcheck.Indexes{1: 5, 2: 9}, ""},
		{"after it, without the new shard", simcheck.Indexes{1: 5, 2: 10}, "lacks s3, which was split off from s2 at 10"},
		{"after it, before a write to the new shard", simcheck.Indexes{1: 5, 2: 10, 3: 10}, ""},
		{"that write without what its client had seen", simcheck.Indexes{1: 5, 2: 10, 3: 11}, "has the write at s3:11, but not the entry at s1:6"},
		{"with it", simcheck.Indexes{1: 6, 2: 10, 3: 11}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var c simcheck.Cuts
			knew := simcheck.Indexes{}
			c.Wrote(1, 5, knew)
			knew.Raise(1, 5)
			c.Wrote(2, 7, knew)
			c.Split(3, 2, 10)
			knew.Raise(1, 6)
			knew.Raise(3, 8) // read there, but written before the split
			c.Wrote(3, 11, knew)
			c.Found(tt.cut)
			err := c.Check()
			if err == nil && tt.wrong != "" || err != nil && (tt.wrong == "" || !strings.Contains(err.Error(), tt.wrong)) {
				t.Errorf("got %v; want %q", err, tt.wrong)
			}
		})
	}
}
