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

	"github.com/katakv/katakv/internal/base/require"
)

func TestBulkLoadsPostponeCompactions(t *testing.T) {
	const table, much = 32 << 20, 10 * bulkBytes
	for _, test := range []struct {
		name                  string
		committed, reads      int64
		layers                int
		belowBytes, freeBytes int64
		newKeys, want         bool
	}{
		{"a load", much, 0, 5, 2 * table, bulkFreeBytes, false, true},
		{"with some reads", much, much / bulkBytesPerRead, 5, 2 * table, bulkFreeBytes, false, true},
		{"with more reads", much, much/bulkBytesPerRead + 1, 5, 2 * table, bulkFreeBytes, true, false},
		{"few writes", bulkBytes / 2, 0, 5, 2 * table, bulkFreeBytes, true, false},
		{"level 0 is large beside the rest", much, 0, 6, 2 * table, bulkFreeBytes, false, false},
		{"but its keys are new", much, 0, 6, 2 * table, bulkFreeBytes, true, true},
		{"level 0 is deep", much, 0, bulkLayers, 1000 * table, bulkFreeBytes, true, false},
		{"a full disk", much, 0, 5, 2 * table, bulkFreeBytes - 1, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := bulk{usage: &usage{}}
			b.newKeys.Store(test.newKeys)
			b.noteRoom(test.layers, test.belowBytes, table, test.freeBytes)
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

func TestNewKeysAreToldFromOverwrittenOnes(t *testing.T) {
	e, err := Open("state", Options{FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.Close() }()
	const keys, valueBytes = 4 * 128, sampleBytes / 128
	for _, step := range []struct {
		first int
		want  bool
	}{{0, true}, {0, false}, {keys / 4, false}, {keys, true}} {
		b := e.NewBatch()
		for i := range keys {
			b.Set(fmt.Appendf(nil, "key %06d", step.first+i), make([]byte, valueBytes))
		}
		if err := errors.Join(e.Commit(b), e.Flush()); err != nil {
			t.Fatal(err)
		}
		if got := e.writer.bulk.newKeys.Load(); got != step.want {
			t.Errorf("the keys from %d on count as new: %t, want %t", step.first, got, step.want)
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
	opts.Experimental.CompactionScheduler = newScheduler(postponed.Load)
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
