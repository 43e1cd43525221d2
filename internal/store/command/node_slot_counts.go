package command

import (
	"encoding/binary"
	"iter"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
)

// CountSlots returns the operation that counts the keys of each slot in a range. Its reply is a [KeyPage] for
// [KeyPage.SlotCounts].
func CountSlots(r slot.Range) Operation { return New("countslots", number(r.First), number(r.Last)) }

var _ = registerForNodes(&Spec{
	Name: "countslots", Arity: 3, Flags: SpecReadOnly | SpecCountsKeys, Target: TargetSlot, FeatureLevel: feature.Level11,
	Options: checkNumbers(1, 2), Exec: countSlots,
})

// slotCountBytes is the length of a slot (u16) with its number of keys (u64). A page lists these in place of keys.
const slotCountBytes = 2 + 8

func countSlots(tx Tx, args [][]byte) Reply {
	counts := make([]uint64, katakv.SlotCount)
	page := KeyPage{Next: uint64(tx.Walk(walkOf(args), func(s katakv.Slot, _ []byte, _ KeyInfo) bool {
		counts[s]++
		return true
	}))}
	for s, n := range counts {
		if n > 0 {
			item := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint16(nil, uint16(s)), n)
			page.Keys, page.Count = AppendBytes(page.Keys, item), page.Count+1
		}
	}
	return page.Reply()
}

// SlotCounts yields the slots that have keys, and how many, from the reply to [CountSlots].
func (p *KeyPage) SlotCounts() iter.Seq2[katakv.Slot, int64] {
	return func(yield func(katakv.Slot, int64) bool) {
		for item := range p.Keys.All() {
			if len(item) != slotCountBytes ||
				!yield(katakv.Slot(binary.BigEndian.Uint16(item)), int64(binary.BigEndian.Uint64(item[2:]))) {
				return
			}
		}
	}
}
