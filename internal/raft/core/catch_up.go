package core

import "github.com/katakv/katakv"

// NotSent reports that the transport has refused a frame of the last pass. Earlier frames may still arrive.
func (c *Core) NotSent(f Frame) {
	for i := range f.Message.Items {
		item := &f.Message.Items[i]
		if m := c.members[item.Shard]; m != nil {
			m.resting = false
			m.NotSent(item.Message)
		}
	}
}

// lendWindows divides the memory for log entries among the replicas in proportion to what they hold, though none gets
// less than an equal share. A follower of a busy shard then catches up from the log, and not from a snapshot of the
// whole shard, while the other shards leave their shares unused. Until the next tick, those shares may be used twice.
func (c *Core) lendWindows() {
	total := 0
	for _, m := range c.ordered {
		total += m.WindowBytes()
	}
	budget := c.windowBudget()
	c.shareWindows() // a split changes the budget
	for _, m := range c.ordered {
		if m.SetWindowLimit(int(int64(budget) * int64(m.WindowBytes()) / int64(max(total, 1)))) {
			c.markDirty(m)
		}
	}
}

// windowBudget returns the memory for the log entries of all replicas of this core.
func (c *Core) windowBudget() int {
	slots := 0
	for _, m := range c.ordered {
		if r := m.Slots(); r != nil {
			slots += r.Len()
		}
	}
	return max(c.cfg.WindowBytes, c.cfg.WindowBytes/katakv.SlotCount*c.cfg.Cores*slots)
}
