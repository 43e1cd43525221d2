package core

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// A split creates the replica of the new shard in the engine, in the batch that takes the slots from the replica of the
// old one. The core starts the new replica only once that batch is durable, so that no crash can undo a replica that
// has voted or acknowledged anything.
//
// Hence, a new shard's replica that is missing here has never run, unless the log shows that it had a state. It may be
// created empty. That happens where a snapshot from after the split has replaced the parent's replica, or where that
// replica was removed before it applied the split.
//
// An empty replica may vote, and its vote survives in the log even if a crash undoes the replica itself. So a vote
// alone does not show that a replica had a state. Every replica with a state has an entry or a snapshot mark in the
// log, which it wrote with its first message.

// StartReplicas starts the replicas of new shards that splits have created in the engine, once that is durable. It
// skips shards of other cores. It then reconciles the core with the cluster map, which creates the replicas that had to
// wait until another local replica gave up their slots.
func (c *Core) StartReplicas(shards []katakv.ShardID) error {
	for _, shard := range shards {
		if !c.owns(shard) || c.members[shard] != nil {
			continue
		}
		if err := c.addReplica(shard); err != nil {
			return fmt.Errorf("start %v after its split: %w", shard, err)
		}
		// For a while after this tick, the preferred leader may campaign without an election timeout. Zero would mean
		// that no split has made the replica.
		c.members[shard].splitTick = max(c.ticks, 1)
	}
	c.shareWindows() // divides the memory for in-memory logs anew
	if c.clusterMap == nil {
		return nil
	}
	if err := c.dropStrays(nil); err != nil {
		return err
	}
	if err := c.reconcile(); err != nil {
		return err
	}
	for _, shard := range shards {
		// A new shard has no leader, and its requests wait, so the preferred one skips the election timeout.
		if m := c.members[shard]; m != nil && m.preferred == c.cfg.Self && !m.suspended {
			m.Election.Campaign()
		}
	}
	return nil
}

// hadState reports whether a replica that has no state in the engine once had one: its recovered Raft log has entries
// or a snapshot mark. A vote alone does not count, since a replica may vote before it has any state.
func (c *Core) hadState(shard katakv.ShardID, replica katakv.ReplicaID) bool {
	for i := range c.recovered {
		if r := &c.recovered[i]; r.Shard == shard && r.Replica == replica {
			return r.Snapshot != (raftlog.SnapshotMark{}) || len(r.Entries) > 0
		}
	}
	return false
}

// dropStrays deletes leftover keys that no local replica owns. They belong to shards that were split off and then moved
// to other nodes, while this node still had a state of the parent shard from before the split. checked is an earlier
// cluster map, or nil: shards that were already elsewhere in it are skipped.
func (c *Core) dropStrays(checked *placement.Map) error {
	elsewhere := func(s *placement.Shard) bool {
		if s == nil || s.Parent == 0 {
			return false
		}
		_, here := s.ReplicaOn(c.cfg.Self)
		return !here
	}
	var shards []*placement.Shard
	for i := range c.clusterMap.Shards {
		s := &c.clusterMap.Shards[i]
		if elsewhere(s) && c.owns(s.ID) && (checked == nil || !elsewhere(checked.Shard(s.ID))) {
			shards = append(shards, s)
		}
	}
	if len(shards) == 0 {
		return nil
	}
	metas, err := inventory.ListMetas(c.cfg.Engine)
	if err != nil {
		return err
	}
	for _, s := range shards {
		// The test for creating a replica also proves that no local replica holds these slots, or is about to.
		if !inventory.MayMake(metas, c.clusterMap, s) {
			continue
		}
		if err := inventory.DeleteStrays(c.cfg.Engine, *s.Slots); err != nil {
			return err
		}
	}
	return nil
}

// splitsOf returns the splits that are under way in a cluster map, by the id of the parent shard. Each names the new
// shard, its first slot, and for every replica of the parent the new replica to create on the same node.
func splitsOf(m *placement.Map) map[katakv.ShardID]*layout.Split {
	splits := make(map[katakv.ShardID]*layout.Split)
	for i := range m.Shards {
		child := &m.Shards[i]
		if !child.Splitting {
			continue
		}
		s := &layout.Split{Child: child.ID, At: child.Slots.First, Configured: child.Configured}
		for _, r := range m.Shard(child.Parent).Replicas {
			here, _ := child.ReplicaOn(r.Node)
			s.Replicas = append(s.Replicas, layout.SplitReplica{Parent: r.ID, Child: here.ID})
		}
		splits[child.Parent] = s
	}
	return splits
}
