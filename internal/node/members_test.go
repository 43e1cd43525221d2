package node_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
)

// change changes the cluster map.
func (c *cluster) change(change placement.Change) {
	c.t.Helper()
	if err := c.nodes[0].Changes.Change(c.t.Context(), change); err != nil {
		c.t.Fatalf("%v: %v", change, err)
	}
}

// newest returns the newest map that any node knows.
func (c *cluster) newest() *placement.Map {
	newest := c.nodes[0].Topology().Map
	for _, n := range c.nodes[1:] {
		if m := n.Topology().Map; m.Epoch > newest.Epoch {
			newest = m
		}
	}
	return newest
}

// move takes a replica of a shard from the node of its leader to the one that has none, and waits until the controller has
// brought that to its end, and whatever follows from it.
func (c *cluster) move(id katakv.ShardID) {
	c.t.Helper()
	require.Eventually(c.t, patience, func() error { // the controller may just have moved another one
		s := c.newest().Shard(id)
		target := katakv.NodeID(1)
		for _, taken := s.ReplicaOn(target); taken; _, taken = s.ReplicaOn(target) {
			target++
		}
		return c.nodes[0].Changes.Change(c.t.Context(), placement.Change{BeginMove: &placement.BeginMove{
			Shard: id, Configured: s.Configured, Source: s.Leader, Target: target,
		}})
	})
	require.Eventually(c.t, patience, func() error {
		m := c.newest()
		for i := range m.Shards {
			if s := &m.Shards[i]; s.Move != nil {
				return fmt.Errorf("a move of %v is %v", s.ID, s.MoveStage())
			}
		}
		if plan := placement.Plan(m); len(plan) > 0 {
			return fmt.Errorf("%d moves are to follow", len(plan))
		}
		return nil
	})
}

// awaitReplicas waits until every node has just the replicas that the map gives it.
func (c *cluster) awaitReplicas() {
	c.t.Helper()
	apart := func() error {
		m := c.nodes[0].Topology().Map
		for i, n := range c.nodes {
			var want, have []katakv.ReplicaID
			for j := range m.Shards {
				if r, ok := m.Shards[j].ReplicaOn(m.Nodes[i].ID); ok {
					want = append(want, r.ID)
				}
			}
			for _, r := range n.Replicas() {
				have = append(have, r.Replica)
			}
			slices.Sort(want)
			slices.Sort(have)
			if !slices.Equal(want, have) {
				return fmt.Errorf("node %d has replicas %v, want %v", i+1, have, want)
			}
		}
		return nil
	}
	require.Eventually(c.t, patience, apart)
}

// writeOn lets a client of each node write and read until the function that it returns is called.
func (c *cluster) writeOn() (halt func()) {
	done, clients := &atomic.Bool{}, &sync.WaitGroup{}
	for i := range c.nodes {
		clients.Go(func() {
			for n := 0; !done.Load(); n++ {
				key := fmt.Sprintf("client %d key %d", i, n%50)
				if r := c.do(i, set(key, key), get(key)); r[0].Kind != command.ReplyOK || string(r[1].Bulk) != key {
					c.t.Errorf("%s: %v, then %q, %v", key, r[0].Err, r[1].Bulk, r[1].Err)
					return
				}
			}
		})
	}
	return func() {
		done.Store(true)
		clients.Wait()
	}
}

// TestReplicasMoveWhileClientsWrite moves a replica of every shard, the leading one, and then starts all nodes again.
func TestReplicasMoveWhileClientsWrite(t *testing.T) {
	c := newCluster(t)
	c.bootstrapWith(2)
	c.write(0, "before", 200)
	halt := c.writeOn()
	for _, s := range c.nodes[0].Topology().Map.Shards[1:] { // the meta shard is everywhere
		c.move(s.ID)
	}
	halt()
	c.awaitReplicas()
	for i := range c.nodes {
		c.check(i, "before", 200)
	}
	c.restart()
	for i := range c.nodes {
		c.check(i, "before", 200)
	}
	c.awaitReplicas()
}
