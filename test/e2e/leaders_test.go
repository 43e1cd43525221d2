package e2e

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

func TestOperatorPinsALeader(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 3})
	shards := harness.View(t, c.Nodes[0]).Shards
	from, to := shards[1].PreferredLeader, shards[2].PreferredLeader
	await := func(pinned katakv.NodeID) {
		t.Helper()
		harness.Eventually(t, func() error {
			// The controller evens out the numbers with the other shard, instead of undoing the change.
			got := harness.View(t, c.Nodes[0]).Shards
			if got[1].Leader != to || got[1].PinnedLeader != pinned || got[2].Leader != from {
				return fmt.Errorf("got %+v, want the leaders of s1 and s2 exchanged, and s1 pinned to %v", got, pinned)
			}
			return nil
		})
	}
	harness.Change(t, c, "lead", "s1", to.String())
	await(to)
	harness.Change(t, c, "lead", "s1", "auto")
	await(0)
}
