package disk

import (
	"syscall"
	"testing"
)

// Free space is counted in fragments, not in blocks: these differ up to 256 times on a folder shared by a virtual machine.
func TestSpaceCountsFragments(t *testing.T) {
	for _, test := range []struct {
		name        string
		in          syscall.Statfs_t
		free, total uint64
	}{
		{"equal", syscall.Statfs_t{Bsize: 4096, Frsize: 4096, Bavail: 10, Blocks: 100}, 40960, 409600},
		{"larger blocks, as on a folder that a virtual machine shares", syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Bavail: 10, Blocks: 100}, 40960, 409600},
		{"no fragments", syscall.Statfs_t{Bsize: 4096, Bavail: 10, Blocks: 100}, 40960, 409600},
	} {
		if free, total := space(&test.in); free != test.free || total != test.total {
			t.Errorf("%s: got %d free of %d, want %d of %d", test.name, free, total, test.free, test.total)
		}
	}
}
