package clusterinfo

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// A cluster client scans, and subscribes to keyspace events, on the masters that it knows: the owners of slots. In
// Redis those change only after a failure or by an operator's command, but here leaders move all the time. So a working
// node that leads no shard is named as the owner of one slot, its anchor. It forwards the commands for that slot.

// anchorOf returns the anchor of a node.
func anchorOf(node katakv.NodeID) katakv.Slot { return katakv.Slot(node % katakv.SlotCount) }

// IsAnchored reports whether the cluster port must forward an operation, because clients take this node for its master.
func IsAnchored(t *router.Topology, op *command.Operation) bool {
	if leadsSlots(t, t.Self) || op.NumKeys() == 0 {
		return false
	}
	return op.Slot() == anchorOf(t.Self) && op.OneSlot()
}

func leadsSlots(t *router.Topology, node katakv.NodeID) bool {
	for i, leader := range t.Leaders {
		if leader == node && t.Map.Shards[i].Slots != nil {
			return true
		}
	}
	return false
}

// IsMaster reports whether this node names itself as the owner of any slot.
func (c Cluster) IsMaster(t *router.Topology) bool {
	if t.Map == nil {
		return false
	}
	self := c.view(t).find(t.Self)
	return self != nil && len(self.slots) > 0
}

// ownedRange is a range of slots and its master. shard is nil for an anchor.
type ownedRange struct {
	slots  slot.Range
	master *viewNode
	shard  *placement.Shard
}

// assignSlots returns the owners of all slots: the leaders, except for the anchors.
func (v *view) assignSlots() (ranges []ownedRange) {
	t := v.topology
	for i := range t.Map.Shards {
		s := &t.Map.Shards[i]
		// The meta shard has no slots, and clients do not see it.
		if leader := v.find(t.Leaders[i]); leader != nil && s.Slots != nil {
			ranges = append(ranges, ownedRange{slots: *s.Slots, master: leader, shard: s})
		}
	}
	for i := range v.nodes {
		if n := &v.nodes[i]; v.isInService(n) && !leadsSlots(t, n.node.ID) {
			ranges = withAnchor(ranges, n)
		}
	}
	return ranges
}

// isInService reports whether clients should connect to a node.
func (v *view) isInService(n *viewNode) bool {
	id := n.node.ID
	isRetired := n.node.State == placement.NodeDead || v.topology.Map.Drained(id)
	return n.node.Addresses.Cluster != "" && !n.unreachable && !isRetired && !slices.Contains(v.avoided, id)
}

// withAnchor takes the anchor of a node out of the range that has it, and gives it to the node.
func withAnchor(ranges []ownedRange, n *viewNode) []ownedRange {
	anchor := anchorOf(n.node.ID)
	at := slices.IndexFunc(ranges, func(r ownedRange) bool { return r.slots.Contains(anchor) })
	if at < 0 {
		return ranges
	}
	below, above := ranges[at], ranges[at]
	parts := []ownedRange{{slots: slot.Range{First: anchor, Last: anchor}, master: n}}
	if below.slots.First < anchor {
		below.slots.Last = anchor - 1
		parts = slices.Insert(parts, 0, below)
	}
	if above.slots.Last > anchor {
		above.slots.First = anchor + 1
		parts = append(parts, above)
	}
	return slices.Replace(ranges, at, at+1, parts...)
}
