package disk

import "syscall"

// space counts in fragments (Frsize), as the kernel does. Bsize is only the best size for reads, and much larger than a
// fragment where a file system is shared with a virtual machine. Kernels that report no fragment size count in blocks.
func space(s *syscall.Statfs_t) (free, total uint64) {
	unit := uint64(s.Frsize)
	if unit == 0 {
		unit = uint64(s.Bsize)
	}
	return s.Bavail * unit, s.Blocks * unit
}
