package standby

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

// Cursor is how far the standby has received the history of one shard of the primary.
type Cursor struct {
	Shard    katakv.ShardID    `json:"shard"`
	Next     katakv.Index      `json:"next"`
	Timeline katakv.TimelineID `json:"timeline,omitempty"`
	// Slots are those of the shard before the entry Next.
	Slots slot.Range `json:"slots"`
	// Lost means that the slots need a base copy. The cursor then only serves to detect a rollback of the primary.
	Lost bool `json:"lost,omitempty"`
}

// Cursors has at most one cursor for each shard. The slots of those that are not lost do not overlap.
type Cursors []Cursor

// uncovered returns the lowest slot that no valid cursor covers. The standby cannot replicate that slot from the
// primary's change log, so it needs a base copy. ok is false if all slots are covered.
func (all Cursors) uncovered() (first katakv.Slot, ok bool) {
	live := all.live()
	slices.SortFunc(live, func(a, b Cursor) int { return int(a.Slots.First) - int(b.Slots.First) })
	for _, c := range live {
		if c.Slots.First != first {
			break
		}
		first = c.Slots.Last + 1
	}
	return first, first < katakv.SlotCount
}

// live returns a copy without the lost cursors.
func (all Cursors) live() Cursors {
	return slices.DeleteFunc(slices.Clone(all), func(c Cursor) bool { return c.Lost })
}

// with returns a copy in which c is the cursor of its shard.
func (all Cursors) with(c Cursor) Cursors {
	all = slices.Clone(all)
	if at := slices.IndexFunc(all, func(old Cursor) bool { return old.Shard == c.Shard }); at >= 0 {
		all[at] = c
		return all
	}
	return append(all, c)
}

// markLost returns a copy in which the matching cursors are marked as lost, so that their slots get a new base copy.
func (all Cursors) markLost(match func(Cursor) bool) Cursors {
	all = slices.Clone(all)
	for i := range all {
		all[i].Lost = all[i].Lost || match(all[i])
	}
	return all
}

func everyCursor(Cursor) bool { return true }
