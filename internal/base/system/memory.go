package system

import "golang.org/x/sys/unix"

// PeakResidentBytes returns the largest resident memory that this process has had.
func PeakResidentBytes() int64 {
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return usage.Maxrss * maxRSSUnitBytes
}
