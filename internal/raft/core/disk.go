package core

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/space"
)

// SetDisk records whether the disk of a node, perhaps this one, is nearly full, and how much of its reserve is left. A
// node whose disk is nearly full leads a shard only if no node with space can. Its replicas remain followers as long as
// possible.
func (c *Core) SetDisk(node katakv.NodeID, status space.Status) {
	if status.NearlyFull {
		c.reserves[node] = status.Reserve
	} else {
		delete(c.reserves, node)
	}
	newFull, newBudget := c.full[node] != status.NearlyFull, c.budgets[node] != status.HistoryBudget
	if !newFull && !newBudget {
		return
	}
	c.fullChanged = c.fullChanged || newFull
	c.full[node], c.budgets[node] = status.NearlyFull, status.HistoryBudget
	if c.clusterMap != nil && (newFull || c.clusterMap.KeptHistoryBytes() > 0) {
		c.applyMap() // the size limits of change logs depend on the disks
	}
}

// historyDemands returns for each node the sum of the configured size limits of its replicas' change logs.
func historyDemands(m *placement.Map) map[katakv.NodeID]float64 {
	if m.KeptHistoryBytes() == 0 {
		return nil
	}
	demands := make(map[katakv.NodeID]float64)
	for i := range m.Shards {
		if s := &m.Shards[i]; s.Slots != nil {
			for _, r := range s.Replicas {
				demands[r.Node] += float64(m.HistoryBytesOf(s))
			}
		}
	}
	return demands
}

// historyBytes returns the size limit of a shard's change log. If a node's budget is below its demand, the limits of
// all its shards shrink in proportion, and on a nearly full disk to the lowest allowed: readers that fall behind, as
// when an archive cannot be written, must not take the last space from clients' writes.
func (c *Core) historyBytes(s *placement.Shard, demands map[katakv.NodeID]float64) uint64 {
	configured := c.clusterMap.HistoryBytesOf(s)
	limit := configured
	for _, r := range s.Replicas {
		if budget := float64(c.budgets[r.Node]); c.full[r.Node] {
			limit = 0
		} else if budget > 0 && budget < demands[r.Node] {
			limit = min(limit, uint64(float64(configured)*budget/demands[r.Node]))
		}
	}
	return max(limit, min(configured, placement.MinHistoryBytes))
}

// hasSpace reports whether the disk of a member's node is not nearly full.
func (c *Core) hasSpace(id katakv.ReplicaID) bool { return !c.full[c.nodeOf[id]] }

// shouldLeaveFullDisk reports whether this leader should give up its shard because this node's disk is nearly full and
// a member with disk space can take over. Members that need a snapshot first do not count: they would take too long.
func (c *Core) shouldLeaveFullDisk(m *member) bool {
	return c.full[c.cfg.Self] && slices.ContainsFunc(c.successors(m, m.ID()), func(id katakv.ReplicaID) bool {
		return c.hasSpace(id) && m.CanCatchUpByLog(id)
	})
}

// refusal returns the error for a request that is refused as a whole, or nil. If the shard accepts no writes and the
// request may also read, it sets the request's WriteRefusal instead: the leader then refuses only the writes.
func (c *Core) refusal(req *replica.Request) *katakv.Error {
	req.WriteRefusal = c.writeRefusal(req)
	if req.WriteRefusal != nil && req.MayRead() {
		return nil
	}
	return req.WriteRefusal
}

// writeRefusal returns the error with which a standby or read-only cluster rejects the writes of a request, or nil.
// Changes of the cluster map and the cluster's own internal writes are always accepted. So are the steps that end
// cross-shard transactions, whose keys would otherwise stay locked, even for reads.
func (c *Core) writeRefusal(req *replica.Request) *katakv.Error {
	closed := c.clusterMap != nil && c.clusterMap.Settings.Closed()
	if !closed || req.Shard == katakv.MetaShard || !req.Writes() || req.EndsTransactions() || req.Internal() {
		return nil
	}
	if other := c.clusterMap.Settings.Follow; other != "" {
		return katakv.Errorf(katakv.CodeClosed,
			"You can't write against a read only replica: this cluster follows %s", other)
	}
	return katakv.Errorf(katakv.CodeClosed, "the cluster is read-only: run 'katakv set read-only=false'")
}

// UpdateShortages refreshes the write throttle of each shard that is short of disk space, and schedules the leaders
// whose throttled writes can continue. Call it with each tick.
func (c *Core) UpdateShortages() {
	for _, m := range c.ordered {
		if c.updateShortage(m); m.shortOfSpace && m.HasWork() {
			c.markDirty(m)
		}
	}
}

// updateShortage sets or clears the restrictions on writes that a leader applies while its shard is short of disk
// space.
func (c *Core) updateShortage(m *member) {
	if len(c.reserves) == 0 && !m.shortOfSpace {
		return
	}
	shortage := c.shortageOf(m)
	m.shortOfSpace = shortage != nil
	m.SetShortage(shortage)
}

// shortageOf returns the restrictions on writes for a shard that this core leads and whose voters are short of disk
// space: a rate limit, and the error for commands that add data. It returns nil if the shard accepts all writes.
// Changes of the cluster map are never restricted: they are tiny, and adding a node is one remedy.
func (c *Core) shortageOf(m *member) *kv.Shortage {
	if m.Shard() == katakv.MetaShard || c.clusterMap == nil || !m.Leadership().Leads {
		return nil
	}
	voters := m.Voters()
	var reserves []space.Reserve
	var example katakv.NodeID
	withSpace := 0
	for _, id := range voters {
		node := c.nodeOf[id]
		switch reserve, full := c.reserves[node]; {
		case c.suspects[node]: // it is no part of a quorum, and its last report is out of date
		case full:
			reserves, example = append(reserves, reserve), cmp.Or(example, node)
		default:
			withSpace++
		}
	}
	// Writes may continue while the replicas with space form a quorum: the shard survives when the others have to stop.
	// A leader that is about to transfer its shard accepts them too, as a follower would.
	if len(reserves) == 0 || withSpace > len(voters)/2 && (c.hasSpace(m.ID()) || c.shouldLeaveFullDisk(m)) {
		return nil
	}
	// The shards of a node share what is left on its disk.
	shardsPerNode := max(len(c.clusterMap.Shards)*len(voters)/len(c.clusterMap.Nodes), 1)
	return &kv.Shortage{
		Allowance: space.Allow(reserves, shardsPerNode),
		Refusal: katakv.Errorf(katakv.CodeReadOnly, "the disk of node %v is nearly full, so only commands that free "+
			"space are accepted: delete data (DEL, UNLINK, FLUSHALL), free disk space, or add nodes; "+
			"writes then resume automatically", example),
	}
}
