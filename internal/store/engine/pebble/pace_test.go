package pebble

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	library "github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine/pebble/tablemap"
)

// TestPacedFiltersAreAlike: tables hold the filters that they held before others got their turns.
func TestPacedFiltersAreAlike(t *testing.T) {
	plain := tablemap.NewFilterPolicy()
	if got := (throttledPolicy{plain, &pace{}}).Name(); got != plain.Name() {
		t.Errorf("got name %q, want %q", got, plain.Name())
	}
	filter := func(policy library.FilterPolicy) []byte {
		w := policy.NewWriter(library.TableFilter)
		for i := range 3 * throttleKeys {
			w.AddKey(fmt.Appendf(nil, "key %d", i))
		}
		return w.Finish(nil)
	}
	if !bytes.Equal(filter(throttledPolicy{plain, &pace{}}), filter(plain)) {
		t.Error("the filters differ")
	}
}

// TestPace: who writes tables rests now and then, unless somebody waits or too much piles up while commits come.
func TestPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pace{}
		took := func(keys int) time.Duration {
			p.activity()
			p.usage.committed.Add(busyBytes + 1)
			time.Sleep(measurePeriod)
			began, turns := time.Now(), throttle{pace: p}
			for range keys {
				turns.countKey()
			}
			return time.Since(began)
		}
		if got := took(3*throttleKeys + 1); got != 3*throttleSleep {
			t.Errorf("rested for %v while nobody waited, want %v", got, 3*throttleSleep)
		}
		done := p.unthrottle()
		if got := took(3 * throttleKeys); got != 0 {
			t.Errorf("rested for %v while somebody waited", got)
		}
		done()
		p.backlog.Store(true)
		if got := took(3 * throttleKeys); got != 0 {
			t.Errorf("rested for %v while too much piled up", got)
		}
		p.backlog.Store(false)
		for _, test := range []struct {
			reads, fileReads int64
			want             time.Duration
		}{
			{idleReads - 1, 0, throttleSleep},
			{idleReads, 0, idleSleepEvery * memoryReadSleep},
			{idleReads, busyFileReads, idleSleepEvery * throttleSleep},
		} {
			time.Sleep(measurePeriod)
			p.activity()
			p.usage.fileReads.Add(test.fileReads)
			for range test.reads {
				p.usage.countRead()
			}
			time.Sleep(measurePeriod)
			began, turns := time.Now(), throttle{pace: p}
			for range idleSleepEvery * throttleKeys {
				turns.countKey()
			}
			if got := time.Since(began); got != test.want {
				t.Errorf("rested for %v without writes, after %+v", got, test)
			}
		}
	})
}
