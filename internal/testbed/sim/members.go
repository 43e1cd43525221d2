package sim

import (
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/controller"
	"github.com/katakv/katakv/internal/store/kv/inventory"
)

// movesTime returns how long moves may take to finish. A node takes part in few moves at a time, and each of a move's
// three steps begins when the controller has learned of the one before.
func (c *Cluster) movesTime() time.Duration {
	rounds := len(c.newest().Shards)/controller.DefaultNodeMoves + 1
	return membersTime + time.Duration(3*rounds)*c.opts.MapDelay
}

// membersInterval is the simulated time between two checks by AwaitMembers. Each scans the state of every node: after
// every event, that can take minutes of CPU time with Pebble.
const membersInterval = 100 * time.Millisecond

// AwaitMembers simulates until every reachable node has exactly the replicas that the map assigns to it, and no data of
// other shards. If leaders changed until the time limit, it starts again once.
func (c *Cluster) AwaitMembers(patience time.Duration) error {
	var mismatch error
	var nextCheck time.Duration
	settled := func() bool {
		if c.Now() < nextCheck {
			return false
		}
		nextCheck = c.Now() + membersInterval
		mismatch = c.memberMismatch()
		return mismatch == nil
	}
	if settled() {
		return nil
	}
	for again := false; ; again = true {
		terms := c.terms()
		if err := c.RunUntil(patience, settled); err != nil || mismatch == nil {
			return err
		}
		if again || c.terms() == terms {
			return mismatch
		}
	}
}

// memberMismatch returns an error if a reachable node has other replicas than the map assigns to it.
func (c *Cluster) memberMismatch() error {
	for _, n := range c.nodes {
		if !n.reachable() {
			continue
		}
		metas, err := inventory.ListMetas(n.disk.engine)
		if err != nil {
			return err
		}
		here := make(map[katakv.ShardID]*inventory.ShardMeta)
		for i := range metas {
			here[metas[i].Shard] = &metas[i]
		}
		for i := range n.savedMap.Shards {
			s := &n.savedMap.Shards[i]
			wanted, ok := s.ReplicaOn(n.id)
			meta := here[s.ID]
			switch {
			case s.Move != nil:
				return fmt.Errorf("%v knows of a move of %v", n.id, s.ID)
			case s.Splitting:
				return fmt.Errorf("%v knows of a split that makes %v", n.id, s.ID)
			case meta != nil && meta.Slots != nil && *meta.Slots != *s.Slots:
				return fmt.Errorf("%v of %v has slots %v, and should have %v", meta.Replica, s.ID, meta.Slots, s.Slots)
			case ok != (meta != nil) || ok && (meta.Replica != wanted.ID || meta.Empty()):
				return fmt.Errorf("%v has %+v of %v, and should have %+v", n.id, meta, s.ID, wanted)
			case ok && (len(meta.ConfState.GetVoters()) != len(s.Replicas) || len(meta.ConfState.GetLearners()) > 0):
				return fmt.Errorf("%v of %v takes %v for the members, and they should be %+v",
					meta.Replica, s.ID, meta.ConfState, s.Replicas)
			}
		}
		if err := n.strayData(here); err != nil {
			return err
		}
	}
	return c.growthMismatch()
}

// strayData returns an error if the node holds data of a shard of which it has no replica.
func (n *Node) strayData(here map[katakv.ShardID]*inventory.ShardMeta) error {
	for i := range n.savedMap.Shards {
		s := &n.savedMap.Shards[i]
		if here[s.ID] != nil {
			continue
		}
		key, err := inventory.FirstKey(n.disk.engine, s.ID, s.Slots)
		if err != nil {
			return err
		}
		if key != nil {
			return fmt.Errorf("%v holds key %x of %v, of which it has no replica", n.id, key, s.ID)
		}
	}
	return nil
}
