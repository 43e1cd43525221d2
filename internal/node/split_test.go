package node_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/require"
)

// split splits a shard in the middle, and waits until all is done.
func (c *cluster) split(id katakv.ShardID) {
	c.t.Helper()
	s := c.newest().Shard(id)
	c.change(placement.Change{SplitShard: &placement.SplitShard{
		Shard: id, Configured: s.Configured, At: s.Slots.First + katakv.Slot(s.Slots.Len()/2),
	}})
	require.Eventually(c.t, patience, func() error {
		m := c.newest()
		for i := range m.Shards {
			if s := &m.Shards[i]; s.Splitting || s.Move != nil {
				return fmt.Errorf("%v is under way", s.ID)
			}
		}
		if len(placement.Plan(m)) > 0 {
			return errors.New("moves are to follow")
		}
		return nil
	})
}

// TestSplitsOnSeveralCores splits every shard under load, on nodes with one core, two and three: the new shard's replica is
// another core's in most cases. Then all nodes start again.
func TestSplitsOnSeveralCores(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	c.write(0, "before", 200)
	halt := c.writeOn()
	for _, s := range c.nodes[0].Topology().Map.Shards[1:] {
		c.split(s.ID)
	}
	halt()
	c.awaitReplicas()
	if got := len(c.newest().Shards); got != 13 {
		t.Errorf("got %d shards of the meta shard and six", got)
	}
	for i := range c.nodes {
		c.check(i, "before", 200)
	}
	for i := range c.nodes {
		c.nodes[i].Stop()
	}
	for i := range c.nodes {
		c.start(i)
	}
	for i := range c.nodes {
		c.awaitReady(i)
		c.check(i, "before", 200)
	}
	c.awaitReplicas()
}

// TestLostStateIsRefused takes a node's state away. Replicas that a split has made would otherwise pass for ones that have
// missed it, and vote.
func TestLostStateIsRefused(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	c.nodes[0].Stop()
	if err := os.RemoveAll(filepath.Join(c.cfgs[0].Dir, "state")); err != nil {
		t.Fatal(err)
	}
	if _, err := c.open(0); err == nil || !strings.Contains(err.Error(), "is missing: the data directory is damaged") {
		t.Errorf("got %v, want that the state is gone", err)
	}
}
