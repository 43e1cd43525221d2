package kv

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// HoldsKeys implements [command.Tx].
func (t *tx) HoldsKeys(s katakv.Slot) (found bool) {
	if !t.ownsSlot(s) {
		return false
	}
	span := layout.SlotSpan(layout.PrefixRecord, slot.Range{First: s, Last: t.shard.meta.Slots.Last})
	if t.database != 0 {
		span.Start = layout.AppendSlotKey(nil, layout.PrefixRecord, t.database, s)
		span.End = layout.AppendSlotKey(nil, layout.PrefixRecord, t.database+1, s)
	}
	err := t.reader.Scan(span, func(_, _ []byte) bool { found = true; return false })
	t.fail(err, fmt.Sprintf("look for keys from slot %d on", s))
	return found
}
