package failures

import (
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// mountReadOnly makes a directory read-only for the superuser too, until the test ends.
func mountReadOnly(t *testing.T, path string) {
	t.Helper()
	if err := unix.Mount(path, path, "", unix.MS_BIND, ""); err != nil {
		t.Skipf("no read-only directory: %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(path, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	if err := unix.Mount("", path, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""); err != nil {
		t.Skipf("no read-only directory: %v", err)
	}
}

// mountMemoryDisk mounts a small disk on which syncs cost nothing, until the test ends.
func mountMemoryDisk(t *testing.T, path string, mebibytes int) {
	t.Helper()
	if err := unix.Mount("tmpfs", path, "tmpfs", 0, fmt.Sprintf("size=%dm", mebibytes)); err != nil {
		t.Skipf("no disk in memory: %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(path, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
}

func allocate(f *os.File, bytes int64) error { return unix.Fallocate(int(f.Fd()), 0, 0, bytes) }
