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
	// Backlogged reports whether writes to a shard's indexed keys must wait. They continue with
	// [Core.BacklogEnded] or a tick.
	Backlogged(katakv.ShardID) bool
}

func (c *Core) replicasChanged() {
	if c.cfg.Indexes != nil {
		c.cfg.Indexes.ReplicasChanged()
	}
}

func (c *Core) backlog(shard katakv.ShardID) *dirtykeys.Filter {
	if c.cfg.Indexes == nil || !c.cfg.Indexes.Backlogged(shard) {
		return nil
	}
	return c.cfg.Indexes.Filter()
}

// BacklogEnded resumes the writes to a shard that were held back because its search indexes lagged too far behind.
func (c *Core) BacklogEnded(shard katakv.ShardID) {
	if m := c.members[shard]; m != nil {
		c.markDirty(m)
	}
}

// SetReindexing sets the shards whose search indexes a node, perhaps this one, is rebuilding. That node could not
// answer their searches, so it leads them only if no better node can.
func (c *Core) SetReindexing(node katakv.NodeID, shards []katakv.ShardID) {
	c.reindexing[node] = shards
}

func (c *Core) isIndexed(node katakv.NodeID, m *member) bool {
	return !slices.Contains(c.reindexing[node], m.Shard())
}

// indexedSuccessors returns the voters to which a leader should transfer its shard because this node is rebuilding the
// shard's search indexes; nil if it is not. It leaves out voters that would transfer the shard back (they are
// rebuilding too, slow or short of disk space), and those that need a snapshot. A slow voter will do if the quorum
// needs it in any case.
func (c *Core) indexedSuccessors(m *member) []katakv.ReplicaID {
	if c.isIndexed(c.cfg.Self, m) {
		return nil
	}
	return slices.DeleteFunc(c.successors(m, m.ID()), func(id katakv.ReplicaID) bool {
		isTooSlow := !c.isFast(id) && c.hasFastQuorum(m)
		return !c.isIndexed(c.nodeOf[id], m) || isTooSlow || !c.hasSpace(id) || !m.CanCatchUpByLog(id)
	})
}
