package daemon

import (
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
)

// TestGrowth: a small heap stays small, and a large one within its limit.
func TestGrowth(t *testing.T) {
	const limit = 700 << 20
	for _, test := range []struct {
		live int64
		want int
	}{
		{0, collectPercent}, {1 << 20, collectPercent}, {smallHeapBytes / 4, 300}, {smallHeapBytes, 75}, {limit * 87 / 150, 50}, {limit / 100 * fullPercent, 10}, {2 * limit, 4},
	} {
		if got := gcPercent(test.live, limit, 1<<40); got < test.want-1 || got > test.want {
			t.Errorf("%d MiB live: the heap may grow by %d %%, want %d", test.live>>20, got, test.want)
		}
	}
	if got := gcPercent(40<<30, 56<<30, 1<<40); got != 12 {
		t.Errorf("a heap of 40 GiB may grow by %d %%, want an eighth", got)
	}
	if got := gcPercent(1<<20, limit, recentBytes(0, 1<<20, 100*time.Second)); got != idlePercent {
		t.Errorf("the heap of an idle node may grow by %d %%, want %d", got, idlePercent)
	}
	if got := gcPercent(10<<20, limit, recentBytes(5<<20, 5<<20, rareInterval)); got != 50 {
		t.Errorf("the heap of a node that allocates slowly may grow by %d %%, want 50", got)
	}
	if got := gcPercent(60<<30, 56<<30, 1<<40); got != leastPercent {
		t.Errorf("a heap beyond the limit may grow by %d %%, want %d", got, leastPercent)
	}
}

func TestHeadroomReturnsUnderLoad(t *testing.T) {
	const live, limit = 10 << 20, 700 << 20
	var recent int64
	for range 6 {
		recent = recentBytes(recent, live*int64(gcPercent(live, limit, recent))/100, 100*time.Millisecond)
	}
	if got := gcPercent(live, limit, recent); got != collectPercent {
		t.Errorf("after six collections the heap may grow by %d %%, want %d", got, collectPercent)
	}
}

func TestAfterCollection(t *testing.T) {
	var calls atomic.Int64
	afterCollection(func() { calls.Add(1) })
	// A collection that starts before the finalizer is set again does not call it, so it may take more than three.
	require.Eventually(t, time.Minute, func() error {
		runtime.GC()
		if n := calls.Load(); n < 3 {
			return fmt.Errorf("%d calls, want 3", n)
		}
		return nil
	})
}
