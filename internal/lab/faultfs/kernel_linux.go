package faultfs

import (
	"context"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// Flags of open, fallocate and umount that only Linux has.
const (
	openDirect       = unix.O_DIRECT
	allocateKeepSize = unix.FALLOC_FL_KEEP_SIZE
	unmountDetach    = unix.MNT_DETACH
)

func mountFUSE(source, dir, options string) error {
	return unix.Mount(source, dir, typeName, unix.MS_NOSUID|unix.MS_NODEV, options)
}

func syncData(fd int) error { return unix.Fdatasync(fd) }

var _ fs.FileStatxer = (*file)(nil)

// Statx returns the attributes.
func (f *file) Statx(ctx context.Context, flags, mask uint32, out *fuse.StatxOut) syscall.Errno {
	return f.inner.Statx(ctx, flags, mask, out)
}
