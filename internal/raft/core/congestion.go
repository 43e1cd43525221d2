package core

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv/internal/raft/replica"
)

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

// congested implements [replica.Config.Congested].
func (c *Core) congested() bool {
	return c.holdsTooMuch() || c.cfg.Congested != nil && c.cfg.Congested()
}

func (c *Core) holdsTooMuch() bool {
	return c.cfg.UnappliedBytes > 0 && c.proposed.Bytes > c.cfg.UnappliedBytes
}

// recountProposed follows each round. Leaders only add to the count, so that the usual round visits no other replica.
// Once the count exceeds its limit, it is replaced by the true sum.
func (c *Core) recountProposed() {
	if !c.holdsTooMuch() {
		return
	}
	c.proposed.Bytes = 0
	for _, m := range c.ordered {
		c.proposed.Bytes += m.UnappliedMemory()
	}
	if c.holdsTooMuch() {
		return
	}
	for _, m := range c.ordered {
		if m.HasWork() {
			c.markDirty(m)
		}
	}
	// The next entry may reach the limit again, so the leaders take turns.
	slices.SortStableFunc(c.dirty, func(a, b *member) int { return cmp.Compare(a.LastProposal(), b.LastProposal()) })
}
