package core

import "github.com/katakv/katakv"

// HistoryRead reports that no reader needs a shard's change log below the index next any more, so that the shard's
// leader may trim it. It has no effect on a follower. If the engine fails, the next Pass returns that error.
func (c *Core) HistoryRead(shard katakv.ShardID, next katakv.Index) {
	m := c.members[shard]
	if m == nil {
		return
	}
	if err := m.History.MarkRead(next); err != nil && c.failed == nil {
		c.failed = err
	}
	c.markDirty(m)
}
