package clock_test

import (
	"testing"

	"github.com/katakv/katakv/internal/base/clock"
)

func TestBootByNowIsNeverEarly(t *testing.T) {
	for range 500_000 { // enough for several ticks of the kernel
		before := clock.Boot()
		if got := clock.BootByNow(); got < before {
			t.Fatalf("%v, when Boot had been %v already", got, before)
		}
	}
}
