package core

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// SetMap sets the cluster map. It creates the learners that the map has on this node and that are missing, and destroys
// the replicas that the map no longer has here. The map must be durable: a restart with an older map would miss the
// destroyed replicas. If the engine fails, the next Pass returns that error.
func (c *Core) SetMap(m *placement.Map) {
	previous := c.clusterMap
	c.clusterMap = m
	err := c.reconcile()
	if err == nil {
		err = c.dropStrays(previous) // the snapshot that left stray data may have arrived before this map
	}
	if err != nil && c.failed == nil {
		c.failed = err
	}
}

// reconcile reconciles this core's replicas with the cluster map. It destroys those that the map has removed from this
// node, creates the missing ones, and passes each replica its members and settings from the map.
func (c *Core) reconcile() error {
	for _, m := range slices.Clone(c.ordered) {
		if !c.superseded(m.Shard(), m.ID()) {
			continue
		}
		if m.Snapshots.Installing() { // the engine would keep the data of the snapshot that is being installed
			continue
		}
		if err := c.destroy(m); err != nil {
			return err
		}
	}
	if err := c.makeMissing(); err != nil {
		return err
	}
	c.forgetOrphans()
	c.applyMap()
	return nil
}

// superseded reports whether the cluster map has removed a replica from this node, so that its data may be deleted.
// Replica ids are never reused, so a removal is final.
func (c *Core) superseded(shard katakv.ShardID, id katakv.ReplicaID) bool {
	// The map has not assigned this id yet: it is older than the replica, and says nothing about it.
	if id >= c.clusterMap.NextReplica {
		return false
	}
	s := c.clusterMap.Shard(shard)
	if s == nil {
		return true
	}
	r, ok := s.Replica(id)
	return !ok || r.Node != c.cfg.Self
}

// destroy answers the pending requests of a replica and deletes its state. The log may drop the replica only after the
// deletion is durable; see [Core.Forget]. Otherwise a crash could bring back a replica whose vote is lost.
func (c *Core) destroy(m *member) error {
	if err := m.Destroy(&c.out); err != nil {
		return err
	}
	same := func(other *member) bool { return other == m }
	c.ordered, c.dirty = slices.DeleteFunc(c.ordered, same), slices.DeleteFunc(c.dirty, same)
	delete(c.members, m.Shard())
	c.replicasChanged() // notifies the search indexer
	c.destroyed = append(c.destroyed, raftlog.ReplicaKey{Shard: m.Shard(), Replica: m.ID()})
	return nil
}

// Forget reports that the deletion of replicas in Effects.Destroyed is durable in the engine. Their logs are then
// dropped.
func (c *Core) Forget(gone []raftlog.ReplicaKey) {
	for _, key := range gone {
		c.out.Updates = append(c.out.Updates, raftlog.Update{Shard: key.Shard, Replica: key.Replica, Destroyed: true})
	}
}

// makeMissing creates, without state, the replicas that the cluster map places on this node and that have never existed
// here. There are two kinds: learners, unless they are already leaving, and voters of a shard that came from a split
// which this node has missed. Such voters are created even if they are leaving, since their votes may be needed until
// they have left.
//
// Any other missing voter has lost the record of its votes and could vote twice, so it must never be created again with
// the same id.
func (c *Core) makeMissing() error {
	for i := range c.clusterMap.Shards {
		s := &c.clusterMap.Shards[i]
		here, ok := s.ReplicaOn(c.cfg.Self)
		if !ok || here.Learner && here.Leaving || c.members[s.ID] != nil || !c.owns(s.ID) ||
			!here.Learner && s.Parent == 0 {
			continue
		}
		if err := c.makeEmpty(s, here); err != nil {
			return fmt.Errorf("create replica %v of %v: %w", here.ID, s.ID, err)
		}
	}
	c.shareWindows() // divides the memory for in-memory logs anew
	return nil
}

// makeEmpty creates and starts a replica without state, which its leader then fills with a snapshot. It does nothing
// yet while another local replica holds, or may come to hold, the shard's slots; see [inventory.MayMake] and
// [Core.StartReplicas].
func (c *Core) makeEmpty(s *placement.Shard, here placement.Replica) error {
	metas, err := inventory.ListMetas(c.cfg.Engine)
	if err != nil || !inventory.MayMake(metas, c.clusterMap, s) {
		return err
	}
	// A voter that once had state may have acknowledged entries. Empty, it could help elect a leader that lacks them.
	if !here.Learner && c.hadState(s.ID, here.ID) {
		return errors.New("replica state is missing, but its log exists: let the node rejoin as a new one")
	}
	if err := inventory.MakeEmpty(c.cfg.Engine, s.ID, here.ID, s.Slots); err != nil {
		return err
	}
	return c.addReplica(s.ID)
}

// owns reports whether this core serves a shard.
func (c *Core) owns(shard katakv.ShardID) bool { return c.cfg.Owns == nil || c.cfg.Owns(shard) }

// forgetOrphans drops the recovered Raft logs of replicas that the cluster map has removed from this node. Such a log
// is left over if the node crashed after deleting the replica's state and before dropping its log.
func (c *Core) forgetOrphans() {
	c.recovered = slices.DeleteFunc(c.recovered, func(r raftlog.RecoveredReplica) bool {
		if !c.superseded(r.Shard, r.Replica) {
			return false
		}
		c.Forget([]raftlog.ReplicaKey{{Shard: r.Shard, Replica: r.Replica}})
		return true
	})
}

// applyMap rebuilds what the core derives from the cluster map: the node of each member of its shards, and each shard's
// preferred leader. It also passes each replica its desired members, pending split and cluster settings, and
// quarantines a replica that an audit has found corrupt.
func (c *Core) applyMap() {
	clear(c.nodeOf)
	clear(c.replicasOn)
	clear(c.retiring)
	splits, feeds := splitsOf(c.clusterMap), kv.FeedStreams(c.clusterMap)
	limits := c.clusterMap.DatabaseLimits()
	demands := historyDemands(c.clusterMap)
	for _, m := range c.ordered {
		// A read lease names the nodes of the voters, which come from the map.
		m.Lease.ResetReadLease()
		c.markDirty(m)
		m.servesReads = false
		m.suspended = c.clusterMap.BelowMinLevel() && m.Shard() != katakv.MetaShard
		s := c.clusterMap.Shard(m.Shard())
		if s == nil {
			continue
		}
		m.preferred = c.clusterMap.LeaderOf(s)
		wanted := membersOf(s)
		for _, r := range s.Replicas {
			m.servesReads = m.servesReads || r.ID == m.ID() && r.Node == c.cfg.Self && r.MayLead()
			wanted.IsVoter = wanted.IsVoter || r.ID == m.ID() && !r.Learner
			if r.ID == m.ID() && r.Quarantined {
				m.Quarantine(&c.out)
			}
			c.nodeOf[r.ID] = r.Node
			c.replicasOn[r.Node] = append(c.replicasOn[r.Node], raftlog.ReplicaKey{Shard: s.ID, Replica: r.ID})
			if r.Leaving || r.Quarantined {
				c.retiring[r.ID] = true
			}
		}
		m.servesReads = m.servesReads && !m.suspended
		wanted.Split, wanted.MaxValueBytes = splits[s.ID], c.clusterMap.Settings.MaxValueBytes
		wanted.FeatureLevel, wanted.Bloom = c.clusterMap.FeatureLevel, c.clusterMap.Settings.BloomDefaults()
		wanted.Events, wanted.Feeds = c.clusterMap.Settings.KeyspaceEvents.Wanted(), feeds
		wanted.Limits, wanted.Journals = limits, c.clusterMap.Settings.Feed
		wanted.Closed, wanted.Standby = c.clusterMap.Settings.Closed(), c.clusterMap.Settings.Follow != ""
		wanted.HistoryBytes, wanted.MapEpoch = c.historyBytes(s, demands), c.clusterMap.Epoch
		wanted.Requests.Shares, wanted.Requests.InheritedShares = c.clusterMap.RequestShares(s)
		m.SetMembers(wanted)
		m.ReportWritten(c.reportsWritten)
	}
}

// membersOf returns the members that a shard should have.
func membersOf(s *placement.Shard) replica.Members {
	m := replica.Members{Epoch: s.Configured}
	for _, r := range s.Voters() {
		m.Voters = append(m.Voters, r.ID)
	}
	for _, r := range s.Learners() {
		m.Learners = append(m.Learners, r.ID)
	}
	return m
}

// shareWindows divides the memory for log entries that followers may still need evenly among the replicas. Call it
// after the set of replicas has changed.
func (c *Core) shareWindows() {
	c.windowBudget = c.budgetWindows()
	share := c.windowBytes()
	for _, m := range c.ordered {
		m.SetWindowBytes(share)
	}
}

// windowBytes returns the share of one replica.
func (c *Core) windowBytes() int {
	return max(c.windowBudget/max(len(c.ordered), 1), minReplicaWindowBytes)
}

func byShard(a, b *member) int { return cmp.Compare(a.Shard(), b.Shard()) }
