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
	for _, m := range c.ordered {
		if m.SetWindowLimit(int(int64(c.windowBudget) * int64(m.WindowBytes()) / int64(max(total, 1)))) {
			c.markDirty(m)
		}
	}
}

// metaWindowSlots is for how many slots the meta shard counts when the memory for log entries is divided.
const metaWindowSlots = katakv.SlotCount / 16

// budgetWindows returns the memory for the log entries of this core's replicas. The node's cores divide theirs by
// slots, so that a lone shard gets nearly all of it.
func (c *Core) budgetWindows() int {
	if c.clusterMap == nil || c.cfg.Cores <= 1 {
		return c.cfg.WindowBytes
	}
	var coreSlots, nodeSlots int64
	for i := range c.clusterMap.Shards {
		s, slots := &c.clusterMap.Shards[i], int64(metaWindowSlots)
		if _, here := s.ReplicaOn(c.cfg.Self); !here {
			continue
		}
		if s.Slots != nil {
			slots = int64(s.Slots.Len())
		}
		if nodeSlots += slots; c.owns(s.ID) {
			coreSlots += slots
		}
	}
	return int(int64(c.cfg.WindowBytes) * int64(c.cfg.Cores) * coreSlots / max(nodeSlots, 1))
}
