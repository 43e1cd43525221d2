package simcheck_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

func TestCatchUps(t *testing.T) {
	const size = 100 << 10
	follower := simcheck.Member{Shard: 1, Replica: 2}
	entries := func(first, last katakv.Index, held bool) (list []simcheck.SentEntry) {
		for index := first; index <= last; index++ {
			list = append(list, simcheck.SentEntry{Index: index, Bytes: size, Held: held})
		}
		return list
	}
	// Each case begins after the follower has acknowledged index 10, and was sent 11 to 20.
	for name, tc := range map[string]struct {
		then     func(*simcheck.CatchUps) error
		violates bool
	}{
		"half is repeated": {func(c *simcheck.CatchUps) error { return c.Sent(follower, 1, entries(11, 15, false)) }, false},
		"more is repeated": {func(c *simcheck.CatchUps) error { return c.Sent(follower, 1, entries(11, 16, false)) }, true},
		"in a later term":  {func(c *simcheck.CatchUps) error { return c.Sent(follower, 2, entries(11, 20, false)) }, false},
		"after a loss": {func(c *simcheck.CatchUps) error {
			c.Rejected(follower, 1, 12)
			return c.Sent(follower, 1, entries(11, 20, false))
		}, false},
		"after a rejected probe": {func(c *simcheck.CatchUps) error {
			c.Rejected(follower, 1, 10)
			return c.Sent(follower, 1, entries(11, 20, false))
		}, true},
		"after the acknowledgement": {func(c *simcheck.CatchUps) error {
			c.Acknowledged(follower, 1, 20)
			return c.Sent(follower, 1, entries(20, 20, true))
		}, true},
		"a needed snapshot":   {func(c *simcheck.CatchUps) error { return c.SnapshotSent(follower, 1, 20, 10*size) }, false},
		"a needless snapshot": {func(c *simcheck.CatchUps) error { return c.SnapshotSent(follower, 1, 20, 11*size) }, true},
	} {
		var c simcheck.CatchUps
		for index := range katakv.Index(21) {
			c.Logged(follower.Shard, index, size)
		}
		c.Acknowledged(follower, 1, 10)
		if err := c.Sent(follower, 1, entries(11, 20, false)); err != nil {
			t.Fatal(err)
		}
		if err := tc.then(&c); (err != nil) != tc.violates {
			t.Errorf("%s: got %v, want a violation: %v", name, err, tc.violates)
		}
	}
}
