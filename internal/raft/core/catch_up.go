package core

import "github.com/katakv/katakv"

// NotSent reports that the transport has refused a frame of the last pass, for example because its queue is full. The
// replicas whose Raft messages were in the frame then treat those as lost. Earlier frames may still arrive.
func (c *Core) NotSent(f Frame) {
	for i := range f.Message.Items {
		item := &f.Message.Items[i]
		if m := c.members[item.Shard]; m != nil {
			m.skipTicks = false // even an idle replica needs ticks again, to repair the loss
			m.NotSent(item.Message)
		}
	}
}

// lendWindows lets busy replicas borrow memory for their windows, the log entries that they keep in memory for
// followers. It divides the core's budget in proportion to what each replica holds now, though none gets less than an
// equal share. A follower of a busy shard then catches up from the log, and not from a snapshot of the whole shard,
// while the other shards leave their shares unused. Until the next tick, those shares may be used twice.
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

// metaWindowSlots is the weight, in slots, of the meta shard, which owns none, when the memory for log entries is
// divided.
const metaWindowSlots = katakv.SlotCount / 16

// budgetWindows returns how much memory this core's replicas may use together for log entries that followers may still
// need. The node's cores pool their budgets, and each gets a share in proportion to the slots of its shards. So a
// node's only shard gets nearly all of the memory, not just that of one core.
func (c *Core) budgetWindows() int {
	return int(c.shareOf(int64(c.cfg.WindowBytes) * int64(max(c.cfg.Cores, 1))))
}

// shareOf returns this core's share of a budget of the node, in proportion to the slots of its shards.
func (c *Core) shareOf(bytes int64) int64 {
	if c.clusterMap == nil || c.cfg.Cores <= 1 {
		return bytes / int64(max(c.cfg.Cores, 1))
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
	return bytes * coreSlots / max(nodeSlots, 1)
}
