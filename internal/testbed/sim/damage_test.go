package sim

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
)

func TestDamageFollowsSplits(t *testing.T) {
	m := &placement.Map{Shards: []placement.Shard{
		{ID: 0},
		{ID: 1, Slots: &slot.Range{First: 0, Last: 9}},
		{ID: 2, Slots: &slot.Range{First: 10, Last: 19}, Parent: 1},
		{ID: 3, Slots: &slot.Range{First: 30, Last: 39}, Parent: 2},
		{ID: 4, Slots: &slot.Range{First: 20, Last: 29}, Parent: 2},
		{ID: 5, Slots: &slot.Range{First: 40, Last: 49}, Parent: 3},
	}}
	d := damagedRecord{shard: 2, slot: 45}
	for shard, want := range map[katakv.ShardID]bool{0: false, 1: false, 2: true, 3: true, 4: false, 5: true} {
		if got := d.hasBeenIn(shard, m); got != want {
			t.Errorf("%v: got %v, want %v", shard, got, want)
		}
	}
}
