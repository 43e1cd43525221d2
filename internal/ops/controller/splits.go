package controller

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// SetUsage sets the size and load of the shards.
func (c *Controller) SetUsage(shards map[katakv.ShardID]placement.Usage) { c.usage = shards }

// splitShards begins the most urgent split of a shard that is too large or too busy, if the settings allow automatic
// splits. It splits one shard at a time, with SplitPause after each, and only while no replica moves or should move.
// That is because a split briefly delays requests for the new shard, whose replicas may have to move afterwards.
func (c *Controller) splitShards(d *pendingChanges) {
	settings := &d.m.Settings
	if slices.ContainsFunc(c.m.Shards, func(s placement.Shard) bool { return s.Splitting }) {
		c.lastSplit = c.now
	}
	busy := slices.ContainsFunc(d.m.Shards, func(s placement.Shard) bool { return s.Move != nil || s.Splitting })
	if c.NoSplits || !settings.AutoSplit || settings.Hold || busy || c.plannedMoves.idleEpoch != d.m.Epoch ||
		c.now-c.lastSplit < c.limits.SplitPause {
		return
	}
	for _, split := range placement.PlanSplits(d.m, c.usage, c.limits.Splits) {
		if c.allReplicasHeard(d.m.Shard(split.Shard)) {
			d.add(placement.Change{SplitShard: &split})
			c.lastSplit = c.now
			return
		}
	}
}

// splitCoarseShards splits shards that have too many slots for each node to get a fair share, as after nodes have
// joined, if the settings allow automatic splits. It reports whether splits are under way. Then no replica move should
// begin, since there is less to copy afterwards. It splits nothing while a node with one of these shards is
// unreachable, because its replicas may have to be rebuilt first.
func (c *Controller) splitCoarseShards(d *pendingChanges) bool {
	if !d.m.Settings.AutoSplit || d.m.Settings.Hold || countActiveMoves(d.m).total > 0 {
		return false
	}
	// Two shards are the meta shard and a single data shard. That one stays whole until more nodes are reachable than
	// it has replicas: a node that only replaces a lost one is no reason to split.
	if len(d.m.Shards) == 2 && d.m.Growth.Shards && c.countHeard(d.m) <= d.m.Settings.Replicas {
		return false
	}
	splits := placement.PlanShares(d.m, c.limits.Splits)
	for i := range splits {
		if !c.allReplicasHeard(d.m.Shard(splits[i].Shard)) {
			return false
		}
	}
	for i := range splits {
		d.add(placement.Change{SplitShard: &splits[i]})
	}
	return slices.ContainsFunc(d.m.Shards,
		func(s placement.Shard) bool { return s.Splitting && c.allReplicasHeard(&s) })
}

// allReplicasHeard reports whether every replica of the shard is on a node that this node and a majority hear.
// Otherwise a split should wait: a replica that misses it cannot vote in the new shard until it has caught up, and may
// need a copy of both shards.
func (c *Controller) allReplicasHeard(s *placement.Shard) bool {
	return !slices.ContainsFunc(s.Replicas, func(r placement.Replica) bool { return !c.isHeard(r.Node) })
}

// recordStart treats the time of the first tick as that of a split, since the previous controller may have split a
// shard just before.
func (c *Controller) recordStart(now time.Duration) {
	if !c.started {
		c.started, c.lastSplit = true, now
	}
}
