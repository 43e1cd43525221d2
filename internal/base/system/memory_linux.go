package system

import "golang.org/x/sys/unix"

// maxRSSUnitBytes is the unit of ru_maxrss in getrusage(2).
const maxRSSUnitBytes = 1 << 10

// MemoryBytes returns the physical memory of the machine, or 0 if it is unknown.
func MemoryBytes() int64 {
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) != nil {
		return 0
	}
	return int64(info.Totalram * uint64(info.Unit))
}
