package pebble

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestReclaimWithinBudget deletes every second key of 16 MiB. With fences, 1.5 MiB are enough to compact that; without,
// the engine must not try.
func TestReclaimWithinBudget(t *testing.T) {
	const keys, valueBytes, step, budget = 4096, 4096, 1 << 20, 3 << 19
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, fenced := range []bool{true, false} {
		e, err := Open("state", Options{FS: vfs.NewMem(), ManualCompaction: true, StepBytes: step})
		check(err)
		key := func(i int) []byte { return binary.BigEndian.AppendUint32([]byte("k"), uint32(i)) }
		b, value, random := e.NewBatch(), make([]byte, valueBytes), rand.NewChaCha8([32]byte{})
		for i := range keys {
			_, _ = random.Read(value) // never fails
			b.Set(key(i), value)
		}
		check(e.Commit(b))
		check(e.Flush())
		check(e.db.Compact(t.Context(), key(0), key(keys), false))
		if fenced {
			_, err = e.PlanCompactions(budget, step)
			check(err)
		}
		for i := 0; i < keys; i += 2 {
			b.Delete(key(i))
		}
		check(e.Commit(b))
		check(e.Flush())
		for compacted := true; compacted; {
			compacted, err = e.Reclaim(t.Context(), budget, step)
			check(err)
		}
		size := e.db.Metrics().Total().TablesSize
		if freed := size < keys*valueBytes*6/10; freed != fenced || e.CompactionsSuspended() == fenced {
			t.Errorf("fences %v: the tables have %d bytes; suspended: %v", fenced, size, e.CompactionsSuspended())
		}
		check(e.Close())
	}
}
