package pebble

import (
	"bytes"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	library "github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine/pebble/tablemap"
)

// TestThrottledFiltersAreAlike: tables hold the filters that they held before others got their turns.
func TestThrottledFiltersAreAlike(t *testing.T) {
	plain := tablemap.NewFilterPolicy()
	if got := (throttledPolicy{plain, &throttle{}, toLevel0}).Name(); got != plain.Name() {
		t.Errorf("got name %q, want %q", got, plain.Name())
	}
	filter := func(policy library.FilterPolicy) []byte {
		w := policy.NewWriter(library.TableFilter)
		for i := range 3 * pauseKeys {
			w.AddKey(fmt.Appendf(nil, "key %d", i))
		}
		return w.Finish(nil)
	}
	if !bytes.Equal(filter(throttledPolicy{plain, &throttle{}, toLevel0}), filter(plain)) {
		t.Error("the filters differ")
	}
}

// TestPauses: who writes tables rests now and then, unless somebody waits or too much piles up while commits come.
func TestPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := &throttle{}
		took := func(keys int) time.Duration {
			shared.rates()
			shared.usage.committed.Add(busyBytes + 1)
			time.Sleep(measurePeriod)
			began, turns := time.Now(), newKeyMeter(shared, toLevel0)
			for range keys {
				turns.countKey()
			}
			return time.Since(began)
		}
		if got := took(3*pauseKeys + 1); got != 3*usualSleep {
			t.Errorf("rested for %v while nobody waited, want %v", got, 3*usualSleep)
		}
		done := shared.skipPauses()
		if got := took(3 * pauseKeys); got != 0 {
			t.Errorf("rested for %v while somebody waited", got)
		}
		done()
		shared.backlog.Store(true)
		if got := took(3 * pauseKeys); got != 0 {
			t.Errorf("rested for %v while too much piled up", got)
		}
		shared.backlog.Store(false)
		for _, test := range []struct {
			reads, fileReads int64
			want             time.Duration
		}{
			{idleReads - 1, 0, usualSleep},
			{idleReads, 0, idleSleepEvery * memoryReadSleep},
			{idleReads, busyFileReads, idleSleepEvery * usualSleep},
		} {
			time.Sleep(measurePeriod)
			shared.rates()
			shared.usage.fileReads.Add(test.fileReads)
			for range test.reads {
				shared.usage.countRead()
			}
			time.Sleep(measurePeriod)
			began, turns := time.Now(), newKeyMeter(shared, toLevel0)
			for range idleSleepEvery * pauseKeys {
				turns.countKey()
			}
			if got := time.Since(began); got != test.want {
				t.Errorf("rested for %v without writes, after %+v", got, test)
			}
		}
	})
}

// TestCompactionsShareOneBudget runs in simulated time: sleeping stands for the work on a key.
func TestCompactionsShareOneBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const compactions, keys, perKey = 8, 4096, 20 * time.Microsecond
		shared := &throttle{}
		shared.rates()
		shared.usage.reads.Store(idleReads)
		time.Sleep(measurePeriod)
		var charged atomic.Int64
		var running sync.WaitGroup
		began := time.Now()
		for range compactions {
			running.Go(func() {
				w := throttledPolicy{tablemap.NewFilterPolicy(), shared, toLowerLevel}.NewWriter(library.TableFilter)
				for range keys {
					shared.usage.reads.Store(idleReads)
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
		if !shared.admitsCompaction(0) || shared.admitsCompaction(int(want/compactionsShare)+2) {
			t.Errorf("a budget of %.2f processors admits no compaction, or too many", want)
		}
		shared.unlimited.Store(true)
		if wait := shared.book(longestSlice); wait != 0 {
			t.Errorf("a compaction waits for %v while the engine closes", wait)
		}
	})
}
