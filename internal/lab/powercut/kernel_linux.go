package powercut

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/lab/loopdev"
)

// mountLocked attaches the image to a loop device and mounts it.
func (d *Disk) mountLocked() error {
	device, f, err := loopdev.Attach(d.image, loopdev.Buffered)
	if err != nil {
		return fmt.Errorf("attach %s: %w", d.image, err)
	}
	// The kernel frees the device when nothing uses it: neither f nor the mount.
	defer f.Close()
	if err := unix.Mount(f.Name(), d.dir, "ext4", unix.MS_NOATIME|unix.MS_NOSUID|unix.MS_NODEV,
		mountOptions); err != nil {
		return fmt.Errorf("mount %s at %s: %w", f.Name(), d.dir, err)
	}
	d.mu.device = device
	return nil
}

// detach removes a mount even if it is in use.
func detach(dir string) error { return unix.Unmount(dir, unix.MNT_DETACH) }

// allocate reserves disk space for a range of a file.
func allocate(fd int, offset, bytes int64) error { return unix.Fallocate(fd, 0, offset, bytes) }
