package disk

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// space counts in fragments (Frsize), as the kernel does. Bsize is only the best size for reads, and much larger than a
// fragment where a file system is shared with a virtual machine. Kernels that report no fragment size count in blocks.
func space(s *syscall.Statfs_t) (free, total uint64) {
	unit := uint64(s.Frsize)
	if unit == 0 {
		unit = uint64(s.Bsize)
	}
	return s.Bavail * unit, s.Blocks * unit
}

func inMemory(s *syscall.Statfs_t) bool {
	return s.Type == unix.TMPFS_MAGIC || uint32(s.Type) == unix.RAMFS_MAGIC
}
