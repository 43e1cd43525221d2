package node

import (
	"errors"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/inventory"
)

func TestSizesFollowSplitsAndTheirLimit(t *testing.T) {
	const slotBytes = 1000
	e := engine.NewMemory()
	b := e.NewBatch()
	for _, s := range []byte{2, 7} {
		b.Set([]byte{'k', 0, s, 'a'}, make([]byte, slotBytes))
	}
	err := errors.Join(e.Commit(b), e.Flush())
	if err != nil {
		t.Fatal(err)
	}
	var cache sizes
	measure := func(slots slot.Range, splitBytes int64) size {
		t.Helper()
		metas := []inventory.ShardMeta{{Shard: 1}}
		metas[0].Slots = &slots
		err := cache.update(e, &placement.Map{Settings: placement.Settings{SplitBytes: splitBytes}}, metas)
		if err != nil {
			t.Fatal(err)
		}
		return cache.of[1]
	}
	if got := measure(slot.Range{Last: 9}, 0); got.bytes < 2*slotBytes || got.half != 0 {
		t.Errorf("a small shard: got %+v, want both slots and no split point", got)
	}
	if got := measure(slot.Range{Last: 9}, slotBytes); got.half == 0 {
		t.Errorf("with a lower limit: got %+v, want a split point", got)
	}
	if got := measure(slot.Range{Last: 4}, slotBytes); got.bytes >= 2*slotBytes {
		t.Errorf("after a split: got %+v, want one slot", got)
	}
}
