package pebble

import (
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine"
)

// TestCollector changes large values that lie among many small ones, where Pebble's own estimates fail.
func TestCollector(t *testing.T) {
	const values, valueBytes, stride = 100, 50_000, 40
	key := func(i int) []byte { return binary.BigEndian.AppendUint32([]byte("one collection"), uint32(i)) }
	for name, test := range map[string]struct {
		every  int
		change func(b engine.Batch, i int)
		left   int64 // percent
	}{
		"deleted":      {1, func(b engine.Batch, i int) { b.Delete(key(i)) }, 5},
		"half deleted": {2, func(b engine.Batch, i int) { b.Delete(key(i)) }, 55},
		"overwritten":  {1, func(b engine.Batch, i int) { b.Set(key(i), []byte("v")) }, 5},
		"range": {values, func(b engine.Batch, _ int) {
			b.DeleteRange(engine.Span{Start: key(0), End: key(values * stride)})
		}, 5},
		"few deleted": {25, func(b engine.Batch, i int) { b.Delete(key(i)) }, 100},
		"added":       {1, func(b engine.Batch, i int) { b.Set(append(key(i), 0), []byte("v")) }, 100},
	} {
		t.Run(name, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			e, err := Open("state", Options{FS: vfs.NewMem(), ManualCompaction: true})
			check(err)
			defer func() { check(e.Close()) }()
			b, value, random := e.NewBatch(), make([]byte, valueBytes), rand.NewChaCha8([32]byte{})
			for i := range values * stride {
				size := 8
				if i%stride == 0 {
					size = valueBytes
				}
				_, _ = random.Read(value[:size]) // never fails
				b.Set(key(i), value[:size])
			}
			check(e.Commit(b))
			check(e.Flush())
			check(e.db.Compact(t.Context(), key(0), key(values*stride), false))
			before := e.db.Metrics()
			for i := 0; i < values; i += test.every {
				test.change(b, i*stride)
			}
			check(e.Commit(b))
			check(e.Flush())
			spare := func() int64 { return math.MaxInt64 }
			check(e.NewCollector().Collect(t.Context(), CollectOptions{MinBytes: 1, SpareBytes: spare}))
			after := e.db.Metrics()
			left, compacted := 100*after.Total().TablesSize/before.Total().TablesSize, after.Compact.Count > before.Compact.Count
			if left > test.left || compacted != (test.left < 100) {
				t.Errorf("got %d%% of the bytes, want %d%%; compacted: %v", left, test.left, compacted)
			}
		})
	}
}

// A manual compaction of a key also takes the tables of other levels that contain it, so those must fit too.
func TestCollectorChecksEveryLevel(t *testing.T) {
	e, err := Open("state", Options{FS: vfs.NewMem(), ManualCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.Close() }()
	for range 2 {
		handOver(t, e, spread(e, 'a', 1))
	}
	seed := []byte{'a', 1}
	small := table{first: seed, last: seed, bytes: 10}
	levels := tree{{{first: []byte("a"), last: []byte("z"), bytes: 1000}}, {small}, {small}}
	for _, spareBytes := range []int64{100, 2000} {
		err := errors.Join(e.Flush(), e.NewCollector().compact(t.Context(), seed, levels.compactions(), spareBytes))
		if compacted := e.Metrics().Compactions > 0; err != nil || compacted != (spareBytes > 1000) {
			t.Errorf("with %d spare bytes: compacted %t, error %v", spareBytes, compacted, err)
		}
	}
}
