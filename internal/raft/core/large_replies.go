package core

import "github.com/katakv/katakv/internal/raft/replica"

// Relieved lets the writes continue that have waited for [Config.Congested].
func (c *Core) Relieved() {
	for _, m := range c.ordered {
		c.markDirty(m)
	}
}

// ResumeLongRead is [replica.Replica.ResumeLongRead] on the replica of the read's shard, if there still is one.
func (c *Core) ResumeLongRead(read *replica.LongRead) bool {
	m := c.members[read.Request().Shard]
	return m != nil && m.ResumeLongRead(read)
}
