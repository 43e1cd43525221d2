package core

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
)

func TestCoresDivideTheWindowBySlots(t *testing.T) {
	const cores, each = 4, 1 << 20
	here := []placement.Replica{{ID: 1, Node: 1}}
	m := &placement.Map{Shards: []placement.Shard{
		{ID: katakv.MetaShard, Replicas: here},
		{ID: 1, Slots: &slot.Range{First: 0, Last: 14_999}, Replicas: here},
		{ID: 2, Slots: &slot.Range{First: 15_000, Last: 15_999}, Replicas: here},
		{ID: 3, Slots: &slot.Range{First: 16_000, Last: katakv.SlotCount - 1}},
	}}
	var budgets [cores]int
	total := 0
	for i := range budgets {
		owns := func(shard katakv.ShardID) bool { return int(shard)%cores == i }
		c := Core{cfg: Config{Self: 1, Cores: cores, WindowBytes: each, Owns: owns}, clusterMap: m}
		budgets[i] = c.budgetWindows()
		total += budgets[i]
	}
	if total > cores*each || budgets[0] == 0 || budgets[1] < 3*each || budgets[2] == 0 || budgets[3] != 0 {
		t.Errorf("got %v of %d bytes", budgets, cores*each)
	}
}
