package core

import "github.com/katakv/katakv"

// HistoryRead reports that everybody has read a shard's history of changes up to an index, exclusively, so that the
// shard's leader may delete that part. Elsewhere it has no effect. The next Pass returns an error of the engine.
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
