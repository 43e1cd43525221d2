//go:build !portable

package clock

import (
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/base/invariant"
)

// Boot returns the time since the machine started, including suspends (CLOCK_BOOTTIME). Leases and other time-limited
// guarantees to other nodes must be measured with it. It costs a system call.
func Boot() time.Duration {
	var ts unix.Timespec
	// The call never blocks. A raw call skips notifying Go's scheduler, which would cost more than the call itself.
	_, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, bootClock, uintptr(unsafe.Pointer(&ts)), 0)
	invariant.Check(errno == 0, "read CLOCK_BOOTTIME: %v", errno)
	return time.Duration(ts.Nano())
}

const (
	// referenceLife is how long a reference point is used. Thousands of reads can happen in that time.
	referenceLife = 5 * time.Millisecond
	// referenceTolerance is how far the wall clock may seem to have moved against the monotonic one, since the two are
	// read one after the other. A suspend of that length may go unnoticed. It is far shorter than the safety margins of
	// what is measured with this clock.
	referenceTolerance = 100 * time.Microsecond
)

// referencePoint is an instant at which all clocks were read.
type referencePoint struct {
	taken      time.Time     // has the wall clock and Go's monotonic clock
	boot       time.Duration // read after taken, so times derived from it are never too early
	wallOffset time.Duration // how far the wall clock is ahead of the monotonic one
}

var lastReference atomic.Pointer[referencePoint]

// BootByNow returns the time of [Boot], mostly without its system call. The result is never earlier than that time, and
// later at most by the pause between two system calls. It adds the time that has passed on Go's monotonic clock to a
// reference point.
//
// The monotonic clock stops while the machine is suspended, whereas the kernel adds the suspend to the wall clock and
// to CLOCK_BOOTTIME at once. So a suspend shows as a jump of the wall clock against the monotonic one, and any such
// jump causes a new reference point. One case goes undetected: within referenceLife after waking, the wall clock is set
// back by exactly the length of the suspend.
func BootByNow() time.Duration { return BootAt(time.Now()) }

// BootAt returns the time of [Boot], the clock for leases that includes suspends, for a caller that has just read now
// from [Wall]. It mostly avoids the system call, by adding the elapsed monotonic time to a cached reference point.
// [BootByNow] describes its accuracy.
func BootAt(now time.Time) time.Duration {
	if a := lastReference.Load(); a != nil {
		passed := now.Sub(a.taken)
		moved := wallOffset(now) - a.wallOffset
		// A suspend stops the monotonic clock but not the wall clock. So if the offset between them has changed, the
		// machine may have been suspended, and the boot clock must be read again.
		if passed < referenceLife && moved < referenceTolerance && moved > -referenceTolerance {
			return a.boot + passed
		}
	}
	a := &referencePoint{taken: now, boot: Boot(), wallOffset: wallOffset(now)}
	lastReference.Store(a)
	return a.boot
}

// wallOffset returns how far the wall clock is ahead of the monotonic one.
func wallOffset(now time.Time) time.Duration { return time.Duration(now.UnixNano()) - now.Sub(start) }
