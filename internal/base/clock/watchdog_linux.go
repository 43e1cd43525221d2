package clock

import (
	"errors"
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Watchdog is a kernel timer that sends SIGKILL to this process. It also fires while the process is stopped or its
// runtime is stuck. Time in system suspend does not count.
type Watchdog struct{ timer int32 }

// sigevent is the kernel's struct of that name, padded to at least its 64 bytes.
type sigevent struct {
	_      uintptr
	signal int32
	_      [56]byte // begins with sigev_notify, where zero is SIGEV_SIGNAL
}

// NewWatchdog creates a disarmed kernel timer that kills this process with SIGKILL when it expires, even if the process
// hangs. It fails in process 1, as in a container without an init process, because the kernel does not deliver the
// timer's SIGKILL to that process.
func NewWatchdog() (*Watchdog, error) {
	if unix.Getpid() == 1 {
		return nil, errors.New("a timer cannot kill process 1: give the container an init process or a liveness probe")
	}
	w, event := &Watchdog{}, sigevent{signal: int32(unix.SIGKILL)}
	_, _, errno := unix.RawSyscall(unix.SYS_TIMER_CREATE, unix.CLOCK_MONOTONIC,
		uintptr(unsafe.Pointer(&event)), uintptr(unsafe.Pointer(&w.timer)))
	if errno != 0 {
		return nil, fmt.Errorf("create a timer: %w", errno)
	}
	return w, nil
}

// Reset makes the watchdog fire after timeout. Zero disarms it.
func (w *Watchdog) Reset(timeout time.Duration) {
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(timeout))}
	// This fails only for an unknown timer or a negative timeout.
	_, _, _ = unix.RawSyscall6(unix.SYS_TIMER_SETTIME, uintptr(w.timer), 0, uintptr(unsafe.Pointer(&spec)), 0, 0, 0)
}
