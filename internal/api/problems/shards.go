package problems

import (
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/placement"
)

// shardsUnavailable reports the shards that accept no writes, or returns nil. It names the most likely cause: an
// unfinished upgrade, otherwise a lost quorum, full disks, an unfinished copy or a missing leader, in this order.
func shardsUnavailable(c *cluster) *Problem {
	shards := c.shards(func(s *Shard) bool { return s.Unavailable })
	if len(shards) == 0 {
		return nil
	}
	p := &Problem{
		Summary: fmt.Sprintf("%d of %d shards %s unavailable: %s",
			len(shards), len(c.Shards), english.Plural(len(shards), "is", "are"), List(shards)),
		Cause:  "No leader is elected.",
		Risk:   "Writes and strong reads of their keys fail.",
		Action: "If this lasts more than a few seconds, check the network and the CPU load of the nodes.",
		Shards: shards,
	}
	full := c.nodes(func(n *Node) bool { return n.DiskNearlyFull })
	lacksSpace := func(s *Shard) bool {
		return s.Unavailable &&
			slices.ContainsFunc(s.Replicas, func(r placement.Replica) bool { return slices.Contains(full, r.Node) })
	}
	switch {
	case c.UpgradeAdvice != "":
		p.Cause = "This node waits for an upgrade: " + c.UpgradeAdvice + "."
		p.Risk = "It serves no data. Nodes with the earlier program do while they are a majority."
		p.Action = "Upgrade the other nodes, or roll this one back."
	case c.quorumLost():
		p.Cause = "Quorum is lost: too many replicas are down, or this node is partitioned from them."
		p.Action = "Restart the nodes or repair the network. If their disks are lost, see 'katakv recover --help'."
	case len(c.shards(lacksSpace)) > 0:
		p.Cause, p.Risk, p.Action = "Too few replicas have disk space.", "Only deletions succeed.", freeDiskSpace
	case len(c.shards(func(s *Shard) bool { return s.Unavailable && s.IsCopying })) > 0:
		p.Cause = "The quorum needs a replica that is still receiving its snapshot."
		p.Action = "Restart the node that is down, or wait for the copy."
	}
	return p
}

// replicasDiverged reports the shards in which an audit found no checksum that a majority of the replicas shares, or
// returns nil.
func replicasDiverged(c *cluster) *Problem {
	shards := c.shards(func(s *Shard) bool { return s.Diverged })
	if len(shards) == 0 {
		return nil
	}
	return &Problem{
		Summary: "An audit found no majority of identical replicas in " + List(shards),
		Risk:    "Reads may return different data after a leader change.",
		Action:  fmt.Sprintf("Run 'katakv audit %v' and replace the faulty replicas with 'katakv move'.", shards[0]),
		Shards:  shards,
	}
}

// notReplicatedYet reports a cluster that waits for nodes of its peer list, or returns nil.
func notReplicatedYet(c *cluster) *Problem {
	if len(c.MissingPeers) == 0 {
		return nil
	}
	return &Problem{
		Summary: "The data has only one copy",
		Cause:   join(c.MissingPeers, ", ") + english.Plural(len(c.MissingPeers), " has", " have") + " not joined",
		Risk:    "There is no failover, and losing one disk can lose all data.",
		Action:  "Start the listed nodes and see their logs, or correct KATAKV_PEERS.",
	}
}

// underReplicated reports the shards that have fewer intact voters than the replication factor, or returns nil. A voter
// is intact if its node is up and no audit has quarantined it. The risk describes the worst shard.
func underReplicated(c *cluster) *Problem {
	// The minimums over the reported shards: of intact voters, and of voters to spare for a quorum.
	fewest, margin := katakv.MaxReplicas, katakv.MaxReplicas
	var quarantined []katakv.ShardID
	shards := c.shards(func(s *Shard) bool {
		want, live, intact := c.voters(s)
		if s.ID != katakv.MetaShard { // the replication factor does not apply to the cluster map
			want = c.Settings.Replicas
		}
		if intact >= want {
			return false
		}
		if intact < live {
			quarantined = append(quarantined, s.ID)
		}
		fewest, margin = min(fewest, intact), min(margin, c.margin(s))
		return true
	})
	if len(shards) == 0 {
		return notReplicatedYet(c)
	}
	p := &Problem{
		Summary: english.Count(len(shards), "shard") + english.Plural(len(shards), " is", " are") + " under-replicated",
		Risk: fmt.Sprintf("Losing %s can leave a shard without a healthy replica.",
			english.Count(fewest, "more disk")),
		Action: c.rebuildAction(),
		Shards: shards,
	}
	if fewest == 0 {
		p.Risk = "Some shards have no healthy replica. Their data is lost unless a node returns."
	} else if margin == 0 {
		p.Risk = "Losing one more disk can cost a shard its quorum permanently, and with it recent writes."
	}
	if len(quarantined) > 0 {
		p.Cause = "An audit quarantined a replica of " + List(quarantined) + "."
	}
	return p
}

// rebuildAction returns the advice for under-replicated shards: how to remove whatever keeps the missing replicas from
// being rebuilt, or else how to follow the progress.
func (c *cluster) rebuildAction() string {
	switch missing := c.missingNodes(); {
	case c.quorumLost():
		return "Restore the quorum first: replicas cannot be rebuilt without it."
	case missing > 0 && len(c.down) > 0:
		return fmt.Sprintf("Restart or replace %s: there are too few nodes to rebuild on.",
			c.list(c.nodes((*Node).down)))
	case missing > 0:
		return fmt.Sprintf("Start %s: the replication factor is %d.",
			english.Count(missing, "more node"), c.Settings.Replicas)
	case c.Settings.Hold:
		return "Replica moves are paused. Resume them with 'katakv set hold=false'."
	case c.Moves.allWait():
		return addSpace
	}
	if waiting := c.nodes(func(n *Node) bool { return n.Unreachable && !n.Dead && n.Replicas > 0 }); len(waiting) > 0 {
		return fmt.Sprintf("To rebuild the replicas without waiting, run 'katakv dead %v'.", waiting[0])
	}
	return "Replicas are being rebuilt. Follow the progress with 'katakv status --wait'."
}

// stuckLocks reports the shards in which a cross-shard transaction has held key locks for unusually long, or returns
// nil.
func stuckLocks(c *cluster) *Problem {
	shards := c.shards(func(s *Shard) bool { return !s.LockedSince.IsZero() })
	if len(shards) == 0 {
		return nil
	}
	p := &Problem{
		Summary: "Unfinished transactions hold locks in " + List(shards),
		Risk:    "Commands on the locked keys fail with TRYAGAIN.",
		Action:  "Check the network between the nodes. Locks are released once all shards involved are reachable.",
		Shards:  shards,
	}
	for i := range c.Shards {
		p.Since = earliest(p.Since, c.Shards[i].LockedSince)
	}
	return p
}

// readOnly reports that the setting read-only makes the cluster reject all writes, or returns nil.
func readOnly(c *cluster) *Problem {
	if !c.Settings.ReadOnly || c.Settings.Follow != "" { // a standby is meant to be read-only
		return nil
	}
	return &Problem{
		Summary: "Read-only mode is on: all writes are rejected",
		Risk:    "Applications get READONLY errors until it is turned off.",
		Action:  "Unless a cutover or switchover is in progress, run 'katakv set read-only=false'.",
	}
}

// databaseFull reports the databases for which a running node has recently rejected writes with OOM, or returns nil.
func databaseFull(c *cluster) *Problem {
	var databases []int
	for i := range c.Nodes {
		if !c.Nodes[i].down() {
			databases = append(databases, c.Nodes[i].FullDatabases...)
		}
	}
	slices.Sort(databases)
	if databases = slices.Compact(databases); len(databases) == 0 {
		return nil
	}
	return &Problem{
		Summary: fmt.Sprintf(english.Plural(len(databases), "Database %s is full", "Databases %s are full"),
			List(databases)),
		Cause:  "Writes were rejected with OOM in the last minute.",
		Risk:   "Commands that add data keep failing.",
		Action: "Raise max-bytes, delete keys, or set an eviction policy.",
	}
}
