//go:build !linux || portable

package clock

import (
	"time"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/base/invariant"
)

// Boot returns the time since the machine started, including sleep. Leases must be measured with it.
func Boot() time.Duration {
	var ts unix.Timespec
	err := unix.ClockGettime(bootClock, &ts)
	invariant.Check(err == nil, "read the boot clock: %v", err)
	return time.Duration(ts.Nano())
}

// BootByNow is [Boot]. The Linux version is faster, but relies on how that kernel updates its clocks after a suspend.
func BootByNow() time.Duration { return Boot() }

// BootAt is [BootByNow] for callers that have just read [Wall].
func BootAt(time.Time) time.Duration { return Boot() }
