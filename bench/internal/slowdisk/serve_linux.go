package slowdisk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/lab/loopdev"
)

const (
	// volumeName is the only file in the FUSE mount.
	volumeName = "volume"

	// maxRequests exceeds the queue depth of a loop device, so that FUSE does not limit concurrent reads.
	maxRequests = 256
	// maxRequestBytes is the size at which FUSE splits a request.
	maxRequestBytes = 512 << 10

	// releaseTimeout is how long a mount may stay busy after its users have ended.
	releaseTimeout = 30 * time.Second
	releaseRetry   = 10 * time.Millisecond
)

// serve builds the disk in dir, answers requests until standard input ends, and removes the disk. A request is a line
// with the delay in nanoseconds. Its reply is a line with the number of delayed reads.
func serve(dir string, sizeBytes int64) (err error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	image, err := createImage(filepath.Join(dir, "image"), sizeBytes)
	if err != nil {
		return err
	}
	defer image.Close()

	v := &volume{image: image, sizeBytes: sizeBytes}
	fuseDir, ext4Dir := filepath.Join(dir, "fuse"), filepath.Join(dir, mountName)
	if err := mountVolume(v, fuseDir); err != nil {
		return fmt.Errorf("mount FUSE at %s: %w", fuseDir, err)
	}
	defer func() { err = errors.Join(err, unmount(fuseDir)) }()
	if err := mountExt4(filepath.Join(fuseDir, volumeName), ext4Dir); err != nil {
		return fmt.Errorf("mount ext4 at %s: %w", ext4Dir, err)
	}
	defer func() { err = errors.Join(err, unmount(ext4Dir)) }()

	for {
		var nanos int64
		_, ended := fmt.Fscanln(os.Stdin, &nanos)
		v.delayNanos.Store(nanos)
		if ended != nil {
			return nil
		}
		_, _ = fmt.Fprintln(os.Stdout, v.delayedReads.Load()) // if the caller has died, the next read fails
	}
}

// createImage creates a sparse file with an empty file system.
func createImage(name string, sizeBytes int64) (*os.File, error) {
	image, err := os.Create(name)
	if err != nil {
		return nil, err
	}
	err = image.Truncate(sizeBytes)
	if err == nil {
		err = loopdev.Format(name)
	}
	if err != nil {
		return nil, errors.Join(err, image.Close())
	}
	return image, nil
}

// mountVolume serves v until dir is unmounted. The library opens /dev/fuse without close-on-exec, which is harmless
// because the helper starts no process afterwards.
func mountVolume(v *volume, dir string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	root := new(fs.Inode)
	options := &fs.Options{OnAdd: func(ctx context.Context) {
		root.AddChild(volumeName, root.NewPersistentInode(ctx, v, fs.StableAttr{Mode: fuse.S_IFREG}), true)
	}}
	options.Name = "katakv-slowdisk"
	options.DirectMountStrict = true
	options.DisableXAttrs = true
	options.MaxBackground = maxRequests
	options.MaxWrite = maxRequestBytes
	options.ExtraCapabilities = fuse.CAP_ASYNC_DIO // otherwise the loop device waits for each request in turn
	_, err := fs.Mount(dir, root, options)
	return err
}

// mountExt4 mounts an image through a loop device, which the kernel frees when dir is unmounted.
func mountExt4(image, dir string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	_, device, err := loopdev.Attach(image, loopdev.Direct)
	if err != nil {
		return err
	}
	defer device.Close()
	return unix.Mount(device.Name(), dir, "ext4", unix.MS_NOATIME|unix.MS_NOSUID|unix.MS_NODEV, "")
}

// unmount retries while the mount is busy, since the kernel frees a loop device asynchronously. After releaseTimeout
// it detaches the mount and returns an error.
func unmount(dir string) error {
	deadline := time.Now().Add(releaseTimeout)
	err := unix.Unmount(dir, 0)
	for errors.Is(err, unix.EBUSY) && time.Now().Before(deadline) {
		time.Sleep(releaseRetry)
		err = unix.Unmount(dir, 0)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("unmount %s: %w", dir, err), unix.Unmount(dir, unix.MNT_DETACH))
	}
	return nil
}
