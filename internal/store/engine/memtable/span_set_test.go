package memtable_test

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/memtable"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestManyRangeDeletionsTakeLinearMemory(t *testing.T) {
	const ranges = 5000
	key := func(i int) []byte { return fmt.Appendf(nil, "key%06d", i) }
	tables, b := memtable.New(memtable.LongGap), &memtable.Batch{}
	for i := ranges - 1; i >= 0; i-- {
		b.DeleteRange(engine.Span{Start: key(2 * i), End: key(2*i + 1)})
	}
	require.AllocBelow(t, 1000*ranges, func() { tables.Commit(b) })
	for i := range 2 * ranges {
		if _, state := tables.Get(key(i)); (state == memtable.Deleted) != (i%2 == 0) {
			t.Fatalf("key %d has the state %d", i, state)
		}
	}
}
