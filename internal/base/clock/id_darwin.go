package clock

import "golang.org/x/sys/unix"

// bootClock is the monotonic clock that keeps running while the machine sleeps (mach_continuous_time). Go's own
// monotonic clock is mach_absolute_time, which stops.
const bootClock = unix.CLOCK_MONOTONIC_RAW
