package sim

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// leaderOf returns the running node that leads a shard, or nil.
func (c loadedCluster) leaderOf(shard katakv.ShardID) *Node {
	for _, n := range c.nodes {
		if !n.up {
			continue
		}
		for _, s := range n.core.Status() {
			if s.Shard == shard && s.Leads {
				return n
			}
		}
	}
	return nil
}

// readShards sends each shard's leader 500 reads per second, as a cluster client does.
func (c loadedCluster) readShards(d time.Duration, shards []placement.Shard) {
	var keys [][]byte
	for _, s := range shards {
		keys = append(keys, []byte(s.Slots.Key("hot")))
	}
	for end := c.Now() + d; c.Now() < end; c.must(c.Run(100 * time.Millisecond)) {
		for at, s := range shards {
			b := &router.Batch{Mode: router.Redirect, Calls: make([]router.Call, 50)}
			for i := range b.Calls {
				b.Calls[i].Operation = command.New("get", keys[at])
			}
			if n := c.leaderOf(s.ID); n != nil {
				n.Execute(b, func() {})
			}
		}
	}
}

func TestLeadersSpreadUnderSkewedLoad(t *testing.T) {
	c := newLoadedCluster(t, Options{Seed: 1, Nodes: 3})
	var hot []placement.Shard
	for _, s := range c.newest().Shards[1:] {
		if s.Leader == 2 {
			hot = append(hot, s)
		}
	}
	wantSpread := func(when string) {
		t.Helper()
		if a, b := c.leaderOf(hot[0].ID), c.leaderOf(hot[1].ID); a == nil || b == nil || a == b {
			t.Fatalf("%s: the busy shards do not have two leaders", when)
		}
	}
	c.readShards(time.Minute, hot)
	wantSpread("after a minute")
	c.wantStable("steady load", func() { c.readShards(time.Minute, hot) })

	// The controller moves to another node, and the load is measured anew on the restarted one.
	before, controller := c.newest().Shards, c.leaderOf(katakv.MetaShard)
	controller.Kill()
	c.readShards(10*time.Second, hot)
	controller.Start()
	c.readShards(90*time.Second, hot)
	wantSpread("with a new controller")
	for i, s := range c.newest().Shards {
		if s.Leader != before[i].Leader {
			t.Errorf("a new controller has moved the leader of %v from %v to %v", s.ID, before[i].Leader, s.Leader)
		}
	}
}
