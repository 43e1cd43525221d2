package pebble

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	library "github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/testbed/require"
)

// TestPostponedCompactionsRunLater: they start by themselves, also if nothing is written any more.
func TestPostponedCompactionsRunLater(t *testing.T) {
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	var postponed atomic.Bool
	opts := &library.Options{FS: vfs.NewMem(), DisableWAL: true, L0CompactionThreshold: l0CompactionThreshold}
	admits := func(int) bool { return !postponed.Load() }
	opts.Experimental.CompactionScheduler = newScheduler(admits, func() {}, new(largeRecords))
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
