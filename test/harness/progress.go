package harness

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
)

// WaitForMore waits until each counter has grown by count. [Patience] bounds the time without progress, not the total.
func WaitForMore(t *testing.T, count int64, what string, counters ...*atomic.Int64) {
	t.Helper()
	before := make([]int64, len(counters))
	for i, counter := range counters {
		before[i] = counter.Load()
	}
	for i, counter := range counters {
		for last := before[i]; last < before[i]+count; last = counter.Load() {
			Eventually(t, func() error {
				if counter.Load() == last {
					return fmt.Errorf("counter %d: got %d %s, want %d", i, last-before[i], what, count)
				}
				return nil
			})
		}
	}
}

// WaitForFailover waits until all other nodes have detected the loss of a node, and know new leaders for its shards.
func WaitForFailover(t *testing.T, c *localcluster.Cluster, lost *localcluster.Node) {
	t.Helper()
	Eventually(t, func() error {
		for _, n := range c.Nodes {
			if n == lost {
				continue
			}
			if row := View(t, n).Nodes[lost.ID-1]; !row.Silent || row.Leads > 0 {
				return fmt.Errorf("node %d reports the lost node as %+v", n.ID, row)
			}
		}
		return nil
	})
}
