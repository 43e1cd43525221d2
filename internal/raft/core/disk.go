package core

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
)

// DiskNearlyFull sets whether the disk of a node, perhaps this one, is nearly full. Such a node leads a shard only if
// no node with room can. It still follows as long as possible, and clients can write meanwhile.
func (c *Core) DiskNearlyFull(node katakv.NodeID, full bool) {
	if c.full[node] == full {
		return
	}
	c.fullChanged = true
	c.full[node] = full
	if c.clusterMap != nil {
		c.locate() // with other limits on the histories
	}
}

// historyBytes returns how large the history of a shard may become. If the disk of a node that has it is nearly full,
// that is the least that is allowed: readers that fall behind, as when an archive cannot be written, must not take the
// last space from clients' writes.
func (c *Core) historyBytes(s *placement.Shard) uint64 {
	limit := c.clusterMap.KeptHistoryBytes()
	if slices.ContainsFunc(s.Replicas, func(r placement.Replica) bool { return c.full[r.Node] }) {
		return min(limit, placement.MinHistoryBytes)
	}
	return limit
}

// hasRoom reports whether the disk of a member's node is not nearly full.
func (c *Core) hasRoom(id katakv.ReplicaID) bool { return !c.full[c.nodeOf[id]] }

// shouldLeaveFullDisk reports whether this leader should give up its shard because this node's disk is nearly full and
// another member can take over that has room. Members that need a snapshot first do not count: they would take too
// long.
func (c *Core) shouldLeaveFullDisk(m *member) bool {
	return c.full[c.cfg.Self] && slices.ContainsFunc(c.successors(m, m.ID()), func(id katakv.ReplicaID) bool {
		return c.hasRoom(id) && m.CanCatchUpByLog(id)
	})
}

// refusal returns the error for a request that is refused as a whole, or nil. If the shard accepts no writes and the
// request may also read, it sets the request's WriteRefusal instead: the leader then refuses only the writes.
func (c *Core) refusal(m *member, req *replica.Request) *katakv.Error {
	req.WriteRefusal = c.writeRefusal(m, req)
	if req.WriteRefusal != nil && req.MayRead() {
		return nil
	}
	return req.WriteRefusal
}

// writeRefusal returns why the writes of a request are refused, or nil. Changes of the cluster map are always accepted,
// and so are the steps that end transactions: until then nobody can read their keys.
func (c *Core) writeRefusal(m *member, req *replica.Request) *katakv.Error {
	closed := c.clusterMap != nil && c.clusterMap.Settings.Closed()
	switch {
	case !closed && !c.full[c.cfg.Self], req.Shard == katakv.MetaShard, !req.Writes(), req.EndsTransactions():
		return nil
	case closed && !req.Internal():
		if other := c.clusterMap.Settings.Follow; other != "" {
			return katakv.Errorf(katakv.CodeClosed,
				"You can't write against a read only replica: this cluster follows %s", other)
		}
		return katakv.Errorf(katakv.CodeClosed, "the cluster is read-only: run 'katakv set read-only=false'")
	case c.fullFor(m):
		return katakv.Errorf(katakv.CodeReadOnly,
			"the disk of node %v, which leads this slot, is nearly full, and no other node that could lead it has "+
				"room: free space there, or add a node, then retry", c.cfg.Self)
	}
	return nil
}

// fullFor reports whether this leader's disk is nearly full, and no member with room could lead the shard: a leader
// that is about to transfer its shard still takes writes, as a follower would. Changes of the cluster map are the way
// out (adding a node, draining this one), and need less than a thousandth of the space that is left.
func (c *Core) fullFor(m *member) bool {
	return c.full[c.cfg.Self] && m.Leadership().Leads && !c.shouldLeaveFullDisk(m)
}
