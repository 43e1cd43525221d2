package recovery

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
)

// A split is agreed on in the map, but each replica carries it out when it applies that entry of its log. So a survivor
// may still hold as one shard what the newest map has split, or have split what its own map shows as one shard.
// State is stored by slot: a shard can continue from any replica that holds its slots, which may belong to the shard
// from which it was split.
//
// Term and index still show which of these replicas is the best, because the log of a new shard begins at the position
// of the split in the old log. If the split was committed, no log without it reaches that far. If it was not, the new
// shard has never been used.

// shardsOf returns the shards of the recovered cluster: those of the newest surviving map m, and those that a survivor
// has split off but that m does not have yet. It recomputes all slot ranges, because m still gives the slots of such a
// shard to its parent.
func shardsOf(m *placement.Map, reports []*Report) []placement.Shard {
	shards := slices.Clone(m.Shards)
	for _, r := range reports {
		for i := range r.Replicas {
			replica := &r.Replicas[i]
			known := slices.ContainsFunc(shards, func(s placement.Shard) bool { return s.ID == replica.Shard })
			if !known && replica.Slots != nil {
				shards = append(shards, placement.Shard{ID: replica.Shard, Slots: replica.Slots})
			}
		}
	}
	data := shards[1:] // without the meta shard
	slices.SortFunc(data, func(a, b placement.Shard) int { return cmp.Compare(a.Slots.First, b.Slots.First) })
	// The first slot of a shard never changes, and the shard ends where the next one begins.
	for i := range data {
		last := katakv.Slot(katakv.SlotCount - 1)
		if i+1 < len(data) {
			last = data[i+1].Slots.First - 1
		}
		data[i].Slots = &slot.Range{First: data[i].Slots.First, Last: last}
	}
	slices.SortFunc(data, func(a, b placement.Shard) int { return cmp.Compare(a.ID, b.ID) })
	return shards
}

// Holds reports whether a recovery can continue a shard with these slots from the replica. State is stored by slot, so
// any replica that covers the slots will do, also one of the parent shard that has not applied the split. The meta
// shard has no slots, and is matched by id.
func (r *Replica) Holds(shard katakv.ShardID, slots *slot.Range) bool {
	if r.Slots == nil || slots == nil {
		return r.Shard == shard
	}
	return r.Slots.First <= slots.First && slots.Last <= r.Slots.Last
}
