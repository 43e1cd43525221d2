package require

import (
	"runtime/metrics"
	"testing"
)

// allocSlack allows for allocations of the runtime and of other goroutines, and for small objects that are counted
// late.
const allocSlack = 1 << 20

// AllocBelow fails the test if f allocates more than limit bytes, give or take a MiB. It is for decoders, which must
// not allocate memory for a claimed length before the bytes have arrived.
func AllocBelow(t testing.TB, limit int, f func()) {
	t.Helper()
	before := allocated()
	f()
	if got := allocated() - before; got > uint64(limit)+allocSlack {
		t.Fatalf("%d bytes were allocated, limit %d", got, limit)
	}
}

// allocated returns how many bytes the process has allocated on the heap since its start.
func allocated() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
