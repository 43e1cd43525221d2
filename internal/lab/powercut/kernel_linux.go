package powercut

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// mountLocked attaches the image to a loop device and mounts it.
func (d *Disk) mountLocked() error {
	device, f, err := attach(d.image)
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

// attach attaches an image to a free loop device. The device is freed when f is closed and nothing else uses it.
func attach(image string) (device string, f *os.File, err error) {
	backing, err := os.OpenFile(image, os.O_RDWR, 0)
	if err != nil {
		return "", nil, err
	}
	defer backing.Close() // the device has its own reference
	control, err := os.OpenFile(loopControl, os.O_RDWR, 0)
	if err != nil {
		return "", nil, err
	}
	defer control.Close()
	// Finding a free device does not reserve it. If another process configures it first, EBUSY causes a retry.
	for range attachAttempts {
		number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return "", nil, err
		}
		device = fmt.Sprintf("loop%d", number)
		f, err = os.OpenFile(filepath.Join("/dev", device), os.O_RDWR, 0)
		if err != nil {
			return "", nil, err
		}
		config := unix.LoopConfig{Fd: uint32(backing.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
		copy(config.Info.File_name[:len(config.Info.File_name)-1], image)
		err = unix.IoctlLoopConfigure(int(f.Fd()), &config)
		if err == nil {
			return device, f, nil
		}
		if err := errors.Join(err, f.Close()); !errors.Is(err, unix.EBUSY) {
			return "", nil, err
		}
	}
	return "", nil, unix.EBUSY
}

// detach removes a mount even if it is in use.
func detach(dir string) error { return unix.Unmount(dir, unix.MNT_DETACH) }

// allocate reserves disk space for a range of a file.
func allocate(fd int, offset, bytes int64) error { return unix.Fallocate(fd, 0, offset, bytes) }
