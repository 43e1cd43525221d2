package disk

import "syscall"

// space counts in Bsize, which on macOS is the allocation unit, not the best size for reads.
func space(s *syscall.Statfs_t) (free, total uint64) {
	return s.Bavail * uint64(s.Bsize), s.Blocks * uint64(s.Bsize)
}

// inMemory matters only in containers, which run on Linux.
func inMemory(*syscall.Statfs_t) bool { return false }
