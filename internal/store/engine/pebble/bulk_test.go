package pebble

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	library "github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/testbed/require"
)

func TestBulkLoadsPostponeCompactions(t *testing.T) {
	const table, much, free = 32 << 20, 10 * bulkBytes, bulkFreeBytes
	for _, test := range []struct {
		name             string
		committed, reads int64
		sizes            sizes
		newBytes         int64
		want             bool
	}{
		{"a load", much, 0, sizes{4, 4 * table, 2 * table, free}, 0, true},
		{"with some reads", much, much / bulkBytesPerRead, sizes{4, 4 * table, 2 * table, free}, 0, true},
		{"with more reads", much, much/bulkBytesPerRead + 1, sizes{4, 4 * table, 2 * table, free}, 0, false},
		{"few writes", bulkBytes / 2, 0, sizes{4, 4 * table, 2 * table, free}, 0, false},
		{"level 0 is large beside the rest", much, 0, sizes{5, 5 * table, 2 * table, free}, 0, false},
		{"but its keys are new", much, 0, sizes{50, 50 * table, 0, free}, 50 * table, true},
		{"new keys are overwritten twice", much, 0, sizes{60, 60 * table, 0, free}, 20 * table, true},
		{"and once more", much, 0, sizes{61, 61 * table, 0, free}, 20 * table, false},
		{"level 0 is deep", much, 0, sizes{bulkLayers, table, 1000 * table, free}, table, false},
		{"a full disk", much, 0, sizes{4, 4 * table, 2 * table, free - 1}, table, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := bulk{usage: &usage{}, newBytes: test.newBytes}
			b.updateMayGrow(test.sizes)
			b.postponesCompactions()
			b.usage.committed.Add(test.committed)
			b.usage.fileReads.Add(test.reads)
			time.Sleep(bulkPeriod)
			if got := b.postponesCompactions(); got != test.want {
				t.Errorf("%s: compactions wait: %t, want %t", test.name, got, test.want)
			}
			time.Sleep(bulkPeriod)
			if b.postponesCompactions() {
				t.Errorf("%s: compactions still wait when nothing is written", test.name)
			}
		})
	}
}

func TestNewKeysCountOnlyUntilTheyAreCompacted(t *testing.T) {
	const table = 32 << 20
	b := bulk{newBytes: 10 * table}
	b.updateMayGrow(sizes{0, 0, 10 * table, bulkFreeBytes})
	if b.updateMayGrow(sizes{21, 21 * table, 10 * table, bulkFreeBytes}); b.mayGrow.Load() {
		t.Error("level 0 may grow, although it overwrites all records more than twice")
	}
}

func TestNewKeysAreToldFromOverwrittenOnes(t *testing.T) {
	e := openUncompacted(t, Options{FS: vfs.NewMem()})
	defer func() { _ = e.Close() }()
	among := e.NewBatch() // tables stay in level 0 only if they overlap an older one
	among.Set([]byte("00000002"), nil)
	among.Set([]byte("00000011"), nil)
	handOver(t, e, among)
	const perSample, keyBytes = 128, 10
	const keys = 4 * perSample
	for _, step := range []struct {
		first, wantSamples int
	}{{0, 4}, {0, 4}, {perSample, 5}, {2 * keys, 9}} {
		b := e.NewBatch()
		for i := range keys {
			b.Set(fmt.Appendf(nil, "%0*d", keyBytes, step.first+i), make([]byte, sampleBytes/perSample-keyBytes))
		}
		if err := errors.Join(e.Commit(b), e.Flush()); err != nil {
			t.Fatal(err)
		}
		if got, want := e.writer.bulk.newBytes, int64(step.wantSamples*sampleBytes); got != want {
			t.Errorf("after the keys from %d on, %d bytes count as new, want %d", step.first, got, want)
		}
	}
}

// TestPostponedCompactionsRunLater: they start by themselves, also if nothing is written any more.
func TestPostponedCompactionsRunLater(t *testing.T) {
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	var postponed atomic.Bool
	opts := &library.Options{FS: vfs.NewMem(), DisableWAL: true, L0CompactionThreshold: l0CompactionThreshold}
	opts.Experimental.CompactionScheduler = newScheduler(func(int) bool { return !postponed.Load() }, func() {})
	db, err := library.Open("state", opts)
	must(err)
	defer func() { must(db.Close()) }()
	for range 3 {
		postponed.Store(true)
		before := db.Metrics().Levels[0].Sublevels
		const layers = 8
		for i := range layers {
			must(db.Set([]byte("key"), fmt.Append(nil, i), library.NoSync))
			must(db.Flush())
		}
		if got := db.Metrics().Levels[0].Sublevels; got != before+layers {
			t.Fatalf("level 0 has %d layers while compactions wait, want %d", got, before+layers)
		}
		postponed.Store(false)
		require.Eventually(t, time.Minute, func() error {
			if left := db.Metrics().Levels[0].Sublevels; left > 0 {
				return fmt.Errorf("level 0 still has %d layers", left)
			}
			return nil
		})
	}
}
