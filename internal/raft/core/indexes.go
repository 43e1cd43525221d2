package core

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
)

// Indexes are the node's search indexes. No method blocks.
type Indexes interface {
	dirtykeys.Observer
	// ReplicasChanged is called after a replica was created, deleted or replaced by a snapshot.
	ReplicasChanged()
	// Backlogged reports whether new writes to a shard must wait. They continue with [Core.BacklogEnded] or a tick.
	Backlogged(katakv.ShardID) bool
}

func (c *Core) replicasChanged() {
	if c.cfg.Indexes != nil {
		c.cfg.Indexes.ReplicasChanged()
	}
}

func (c *Core) backlogged(shard katakv.ShardID) bool {
	return c.cfg.Indexes != nil && c.cfg.Indexes.Backlogged(shard)
}

// BacklogEnded lets the writes continue that waited for a shard's indexes.
func (c *Core) BacklogEnded(shard katakv.ShardID) {
	if m := c.members[shard]; m != nil {
		c.markDirty(m)
	}
}

// SetReindexing sets the shards whose search indexes a node, perhaps this one, is rebuilding. It could not answer their
// searches, so it leads them only if no better node can.
func (c *Core) SetReindexing(node katakv.NodeID, shards []katakv.ShardID) {
	c.reindexing[node] = shards
}

func (c *Core) isIndexed(node katakv.NodeID, m *member) bool {
	return !slices.Contains(c.reindexing[node], m.Shard())
}

// indexedSuccessors returns the members to which this leader should hand over because it is rebuilding indexes. It
// leaves out those that would hand the shard back.
func (c *Core) indexedSuccessors(m *member) []katakv.ReplicaID {
	if c.isIndexed(c.cfg.Self, m) {
		return nil
	}
	return slices.DeleteFunc(c.successors(m, m.ID()), func(id katakv.ReplicaID) bool {
		return !c.isIndexed(c.nodeOf[id], m) || !c.isFast(id) || !c.hasSpace(id) || !m.CanCatchUpByLog(id)
	})
}
