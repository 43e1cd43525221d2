package pebble

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	library "github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine/pebble/tablemap"
)

func TestCompactionShare(t *testing.T) {
	singleSets := rates{committed: 2 << 20, commits: 3000}
	for _, test := range []struct {
		name               string
		rates              rates
		processors, layers int
		least, most        cpuShare
	}{
		{"writers after a bulk load", singleSets, 1, urgentLayers, 0.1, 0.15},
		{"starved writers are not idle", rates{committed: 200 << 10, commits: 100}, 1, urgentLayers, 0.1, 0.15},
		{"readers from memory", rates{manyReads: true}, 1, urgentLayers, 0.01, 0.05},
		{"readers of files", rates{manyReads: true, fileReads: 20_000}, 1, urgentLayers, 0.15, 0.3},
		{"idle", rates{commits: 2}, 1, urgentLayers, 0.7, 0.8},
		{"heavy writes fill level 0 first", rates{committed: 100 << 20, commits: 3000}, 1, urgentLayers, 0.1, 0.15},
		{"spare processors are used", singleSets, 8, urgentLayers, 2, 4},
		{"level 0 keeps growing", singleSets, 1, (urgentLayers + criticalLayers) / 2, 0.5, 0.7},
		{"level 0 is deep", singleSets, 1, criticalLayers, 0.99, 1.01},
	} {
		if got := compactionShare(test.rates, test.processors, test.layers); got < test.least || got > test.most {
			t.Errorf("%s: got %.2f processors, want %.2f to %.2f", test.name, got, test.least, test.most)
		}
	}
}

// TestCompactionsShareOneBudget runs in simulated time: sleeping stands for the work on a key.
func TestCompactionsShareOneBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const compactions, keys, perKey = 8, 4096, 20 * time.Microsecond
		b := &budget{pace: &pace{}}
		b.pace.rates()
		b.pace.usage.reads.Store(idleReads)
		time.Sleep(measurePeriod)
		var charged atomic.Int64
		var running sync.WaitGroup
		began := time.Now()
		for range compactions {
			running.Go(func() {
				w := budgetedPolicy{tablemap.NewFilterPolicy(), b}.NewWriter(library.TableFilter)
				for range keys {
					b.pace.usage.reads.Store(idleReads)
					time.Sleep(perKey)
					charged.Add(int64(perKey))
					w.AddKey([]byte("key"))
				}
			})
		}
		running.Wait()
		got := cpuShare(charged.Load()) / cpuShare(time.Since(began))
		want := min(memoryReadShare*cpuShare(runtime.GOMAXPROCS(0)), compactions)
		if got < 0.8*want || got > 1.2*want {
			t.Errorf("compactions used %.3f processors, want %.3f", got, want)
		}
		if !b.admits(0) || b.admits(int(want/compactionsShare)+2) {
			t.Errorf("a budget of %.2f processors admits no compaction, or too many", want)
		}
		b.unlimited.Store(true)
		if wait := b.book(longestSlice); wait != 0 {
			t.Errorf("a compaction waits for %v while the engine closes", wait)
		}
	})
}
