//go:build unix

package clock

import (
	"syscall"
	"time"
)

// CPU returns the user and system CPU time that this process has used.
func CPU() time.Duration {
	user, system := CPUByMode()
	return user + system
}

// CPUByMode returns [CPU] divided into user and system time.
func CPUByMode() (user, system time.Duration) {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return time.Duration(usage.Utime.Nano()), time.Duration(usage.Stime.Nano())
}
