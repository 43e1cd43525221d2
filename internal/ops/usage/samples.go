package usage

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
)

// Counting the operations of every slot would make each operation slower. A sample of them is enough to find the
// middle.
const (
	// SampleEvery is how many operations there are for each one whose slot is recorded.
	SampleEvery = 64

	// Samples is how many slots are kept for each shard: enough to tell a quarter of the load from almost none.
	Samples = 128

	leastSamples = Samples / 2
)

// HalfLoad returns the slot at which a split would halve a shard's operations, estimated from the slots of sampled
// operations: see [placement.Halfway]. It returns zero if there are too few samples. Samples outside the shard's range,
// slots, date from before a split and are ignored.
func HalfLoad(slots slot.Range, samples []katakv.Slot) katakv.Slot {
	weights, count := make([]int64, slots.Len()), 0
	for _, s := range samples {
		if slots.Contains(s) {
			weights[s-slots.First]++
			count++
		}
	}
	if count < leastSamples {
		return 0
	}
	return placement.Halfway(slots.First, weights)
}
