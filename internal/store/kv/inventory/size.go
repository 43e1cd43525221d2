package inventory

import (
	"fmt"
	"sort"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// DiskUsage returns the approximate size on disk of a replica of shard, in bytes, which decides whether the shard is
// split. It leaves out the history of changes, because a split would not shrink it. slots is nil for the meta shard.
func DiskUsage(e engine.Engine, shard katakv.ShardID, slots *slot.Range) (int64, error) {
	total, err := SpansUsage(e, layout.WithoutHistory(layout.ShardSpans(shard, slots)))
	if err != nil {
		return 0, fmt.Errorf("size of %v: %w", shard, err)
	}
	return total, nil
}

// SpansUsage returns the approximate size on disk of several spans together, in bytes.
func SpansUsage(e engine.Engine, spans []engine.Span) (total int64, err error) {
	for _, span := range spans {
		bytes, err := e.DiskUsage(span)
		if err != nil {
			return 0, err
		}
		total += bytes
	}
	return total, nil
}

// HalfBytes returns the slot at which a split would divide a shard's records, with their subkeys, into halves of about
// equal size on disk. See [placement.Halfway].
func HalfBytes(e engine.Engine, slots slot.Range) (katakv.Slot, error) {
	const subkey, record = layout.PrefixSubkey, layout.PrefixRecord
	var failed error
	records := func(first, last katakv.Slot) (total int64) { // zero if last is below first
		// The capital prefixes hold the databases other than 0.
		for _, prefix := range []byte{subkey - layout.Capital, record - layout.Capital, subkey, record} {
			if last < first || failed != nil {
				return 0
			}
			var bytes int64
			bytes, failed = e.DiskUsage(layout.SlotSpan(prefix, slot.Range{First: first, Last: last}))
			total += bytes
		}
		return total
	}
	total := records(slots.First, slots.Last)
	below := sort.Search(slots.Len()-1, func(i int) bool {
		return 2*records(slots.First, slots.First+katakv.Slot(i)) >= total
	})
	middle := slots.First + katakv.Slot(below) // half of the bytes end in this slot: split before or after it
	// Halfway needs only three weights to choose: all slots below middle, middle itself, and all slots above it.
	weights := []int64{0, records(middle, middle), records(middle+1, slots.Last)}
	if middle > slots.First {
		weights[0] = records(slots.First, middle-1)
	}
	if failed != nil {
		return 0, fmt.Errorf("halve slots %v: %w", slots, failed)
	}
	return placement.Halfway(middle-1, weights), nil
}
