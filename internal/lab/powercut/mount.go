package powercut

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/base/filelock"
	"github.com/katakv/katakv/internal/lab/loopdev"
)

const (
	// releaseTimeout is how long the kernel may keep a disk in use after its users have ended.
	releaseTimeout = 2 * time.Second
	releaseRetry   = 10 * time.Millisecond

	// mountOptions make ext4 write no more than it must, so that a cut loses unsynced data: the journal is committed
	// late, and ext4 does not help programs that rename or truncate before they sync. After an error the disk becomes
	// read-only.
	mountOptions = "commit=300,noauto_da_alloc,errors=remount-ro"
)

// namespaceTimeout is how long other mount namespaces may keep a copy of the disk's mount. On a busy machine their
// processes need seconds to unmount it: see [LeaveToOthers].
var namespaceTimeout = 30 * time.Second

// unmountLocked unmounts the disk and waits until the kernel has released its loop device, so that no cached state
// survives into the next mount. It retries briefly on EBUSY, since the kernel may keep the disk in use after its users
// have exited.
func (d *Disk) unmountLocked() error {
	if d.mu.device == "" {
		return nil
	}
	deadline := time.Now().Add(releaseTimeout)
	err := unix.Unmount(d.dir, 0)
	for errors.Is(err, unix.EBUSY) && time.Now().Before(deadline) {
		time.Sleep(releaseRetry)
		err = unix.Unmount(d.dir, 0)
	}
	if err != nil && !errors.Is(err, unix.EINVAL) { // EINVAL: it is no longer mounted
		return fmt.Errorf("unmount %s, end the processes that use it first: %w", d.dir, err)
	}
	// The device stays attached while another mount namespace has a copy of the mount.
	deadline = time.Now().Add(namespaceTimeout)
	for attached(d.mu.device, d.image) {
		if time.Now().After(deadline) {
			return fmt.Errorf("unmount %s: still mounted in another mount namespace; stop its processes first",
				d.dir)
		}
		time.Sleep(releaseRetry)
	}
	d.mu.device = ""
	return nil
}

// LeaveToOthers returns a line of shell script for a process in a new mount namespace. The line unmounts everything
// below the temporary directory, except the mount point keep. A new namespace starts with a copy of every mount, so the
// process would otherwise keep the disks of concurrent tests in use, and their Restore would fail.
func LeaveToOthers(keep string) string {
	// The list is read whole first: each unmount shortens it, and the shell would skip the next line.
	return fmt.Sprintf(`printf '%%s\n' "$(cat /proc/self/mounts)" | while read -r _ d _; do d=$(printf %%b "$d"); `+
		`case $d in '%s') ;; '%s'/*) umount -l "$d";; esac; done`+"\n",
		keep, strings.TrimSuffix(os.TempDir(), "/"))
}

// attached reports whether a loop device belongs to an image.
func attached(device, image string) bool {
	return loopdev.BackingFile(device) == image
}

// onDevice returns an error unless f is in the file system on the given loop device. It keeps faults from being
// injected into the host's file system when the disk is not mounted.
func onDevice(f *os.File, device string) error {
	var file, block unix.Stat_t
	if device == "" {
		return unix.ENODEV
	}
	if err := unix.Stat(filepath.Join("/dev", device), &block); err != nil {
		return err
	}
	if err := unix.Fstat(int(f.Fd()), &file); err != nil {
		return err
	}
	if file.Dev != block.Rdev {
		return fmt.Errorf("it is not mounted there: %w", unix.ENODEV)
	}
	return nil
}

// SweepStale unmounts and removes the disks at or below dir whose process has ended. It keeps the directories.
func SweepStale(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return fmt.Errorf("find %s: %w", dir, err)
	}
	failed := sweep(dir)
	_ = filepath.WalkDir(dir, func(path string, entry os.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() && strings.HasSuffix(path, ImageSuffix) {
			failed = errors.Join(failed, sweep(strings.TrimSuffix(path, ImageSuffix)))
		}
		return nil // unreadable directories have no usable disk
	})
	return failed
}

// sweep unmounts and removes the disk that a killed process has left at dir. A live owner holds the lock on the image,
// and then sweep does nothing.
func sweep(dir string) error {
	image := dir + ImageSuffix
	lock, err := os.OpenFile(image, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = filelock.Close(lock) }()
	if err := filelock.Try(lock); err != nil {
		if errors.Is(err, filelock.ErrHeld) {
			return nil
		}
		return fmt.Errorf("lock %s: %w", image, err)
	}
	if mountedFrom(image, dir) {
		if err := detach(dir); err != nil {
			return fmt.Errorf("unmount %s: %w", dir, err)
		}
	}
	return os.Remove(image)
}

// mountedFrom reports whether dir is the mount point of a loop device that is backed by image. [sweep] checks this so
// that it never unmounts an unrelated file system.
func mountedFrom(image, dir string) bool {
	table, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return false
	}
	for line := range strings.Lines(string(table)) {
		// The mount point is the fifth field before the separator, and the device is the second after it.
		mounted, details, _ := strings.Cut(line, " - ")
		fields, source := strings.Fields(mounted), strings.Fields(details)
		if len(fields) < 5 || len(source) < 2 || unescape.Replace(fields[4]) != dir {
			continue
		}
		if device, ok := strings.CutPrefix(source[1], "/dev/"); ok && attached(device, image) {
			return true
		}
	}
	return false
}

// unescape decodes the names in mountinfo.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
