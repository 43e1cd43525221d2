package clock_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

func TestBootByNowIsNeverEarly(t *testing.T) {
	for begin := clock.Monotonic(); clock.Monotonic()-begin < 30*time.Millisecond; {
		before := clock.Boot()
		if got := clock.BootByNow(); got < before {
			t.Fatalf("%v, when Boot had been %v already", got, before)
		}
	}
}
