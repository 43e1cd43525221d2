package powercut

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/base/filelock"
	"github.com/katakv/katakv/internal/lab/loopdev"
)

const (
	// DefaultSizeMiB is enough for a small node, minSizeMiB for ext4 with its journal.
	DefaultSizeMiB = 512
	minSizeMiB     = 16

	// ImageSuffix is appended to the name of the directory to get the name of the disk's file.
	ImageSuffix = ".powercut"

	// fillerName is the name of the file that Fill creates.
	fillerName = "ballast"
)

// EXT4_IOC_SHUTDOWN of the kernel's fs/ext4/ext4.h, and its variant that writes nothing more,
// EXT4_GOING_FLAGS_NOLOGFLUSH.
const (
	shutdownRequest    = 0x8004587d
	shutdownNoLogFlush = 2
)

// Options configure a disk.
type Options struct {
	// SizeMiB is the size of the disk; zero means DefaultSizeMiB. Its file is sparse.
	SizeMiB int
}

// Disk is a disk created by Create.
type Disk struct {
	dir   string
	image string
	lock  *os.File // of the image, held while this process owns the disk

	// mu is held while the disk is changed, for as long as the kernel needs.
	mu struct {
		sync.Mutex
		device string // "loop0"; empty while the disk is not mounted
		closed bool
	}
}

// Available returns nil if disks can be created on this machine, and otherwise the reason.
func Available() error { return loopdev.Available() }

// Create creates an empty disk and mounts it at dir, which it creates if absent. The root of the disk contains ext4's
// lost+found, so programs should keep their data in a directory of their own.
func Create(dir string, options Options) (*Disk, error) {
	if options.SizeMiB == 0 {
		options.SizeMiB = DefaultSizeMiB
	}
	if options.SizeMiB < minSizeMiB {
		return nil, fmt.Errorf("a disk of %d MiB: want %d at least", options.SizeMiB, minSizeMiB)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("find %s: %w", dir, err)
	}
	if err := sweep(dir); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	d := &Disk{dir: dir, image: dir + ImageSuffix}
	if err := d.format(options.SizeMiB); err != nil {
		return nil, fmt.Errorf("make a disk for %s: %w", dir, err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.mountLocked(); err != nil {
		return nil, errors.Join(err, d.removeLocked())
	}
	return d, nil
}

// format creates the disk's sparse image file and makes an ext4 file system in it. It locks the image for as long as
// this process owns the disk, so that [SweepStale] does not remove it. After an error the image is removed.
func (d *Disk) format(sizeMiB int) error {
	lock, err := os.OpenFile(d.image, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	d.lock = lock
	err = filelock.Try(lock)
	if err == nil {
		err = lock.Truncate(int64(sizeMiB) << 20)
	}
	if err == nil {
		err = loopdev.Format(d.image)
	}
	if err != nil {
		return errors.Join(err, d.removeLocked())
	}
	return nil
}

// Dir returns the mount point.
func (d *Disk) Dir() string { return d.dir }

// Cut cuts the power: from now on all users of the disk get EIO, and unsynced data is lost.
func (d *Disk) Cut() error {
	return d.do("cut the power of", func(root *os.File) error {
		return unix.IoctlSetPointerInt(int(root.Fd()), shutdownRequest, shutdownNoLogFlush)
	})
}

// Restore restores the power: it unmounts the disk, which fails while a process uses it, and mounts it again, which
// recovers the journal. Without an earlier Cut it is a normal remount.
func (d *Disk) Restore() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.closed {
		return d.closedError()
	}
	if err := d.unmountLocked(); err != nil {
		return err
	}
	return d.mountLocked()
}

// Fill simulates a nearly full disk: it allocates a filler file so that about leaveBytes stay free. A later call
// replaces that file.
func (d *Disk) Fill(leaveBytes int64) error {
	return d.do("fill", func(*os.File) error {
		if err := d.free(); err != nil {
			return err
		}
		f, err := os.Create(filepath.Join(d.dir, fillerName))
		if err != nil {
			return err
		}
		left, err := d.freeBytes()
		if err == nil {
			err = takeSpace(int(f.Fd()), left-leaveBytes)
		}
		return errors.Join(err, f.Close())
	})
}

// takeSpace allocates bytes of disk space for a new file, or as much as is available. After ENOSPC it retries with half
// the size, down to one block, because ext4 needs some of the reported free space for its metadata.
func takeSpace(fd int, bytes int64) error {
	const block = 4096
	at := int64(0)
	for step := bytes; at < bytes && step >= block; step = min(step, bytes-at) {
		err := allocate(fd, at, step)
		switch {
		case errors.Is(err, unix.ENOSPC): // ext4 needs some space for itself
			step /= 2
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return err
		default:
			at += step
		}
	}
	return nil
}

// Free frees the space that Fill has taken.
func (d *Disk) Free() error {
	return d.do("free space on", func(*os.File) error { return d.free() })
}

func (d *Disk) free() error {
	if err := os.Remove(filepath.Join(d.dir, fillerName)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// FreeBytes returns how much space is left.
func (d *Disk) FreeBytes() (left int64, err error) {
	err = d.do("measure", func(*os.File) error {
		left, err = d.freeBytes()
		return err
	})
	return left, err
}

func (d *Disk) freeBytes() (int64, error) {
	var stat unix.Statfs_t
	err := unix.Statfs(d.dir, &stat)
	return int64(stat.Bavail * uint64(stat.Bsize)), err
}

// Close unmounts the disk and removes its image. If a process still uses the disk, Close detaches the mount anyway, so
// that none is left behind, and returns an error. It may be called more than once.
func (d *Disk) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.closed {
		return nil
	}
	d.mu.closed = true
	err := d.unmountLocked()
	if err != nil {
		err = errors.Join(fmt.Errorf("%w: detached while still in use", err), detach(d.dir))
	}
	return errors.Join(err, d.removeLocked())
}

// removeLocked removes the image.
func (d *Disk) removeLocked() error {
	d.mu.closed = true
	return errors.Join(os.Remove(d.image), filelock.Close(d.lock))
}

// do calls f with the open root directory of the mounted disk, under the disk's lock. It first checks that the disk is
// really mounted there: otherwise f would shut down or fill the host's file system, which contains the mount point.
// what describes the operation, for errors.
func (d *Disk) do(what string, f func(root *os.File) error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.closed {
		return d.closedError()
	}
	root, err := os.Open(d.dir)
	if err != nil {
		return err
	}
	defer root.Close()
	if err = onDevice(root, d.mu.device); err == nil {
		err = f(root)
	}
	if err != nil {
		return fmt.Errorf("%s the disk at %s: %w", what, d.dir, err)
	}
	return nil
}

func (d *Disk) closedError() error { return fmt.Errorf("the disk at %s is closed", d.dir) }
