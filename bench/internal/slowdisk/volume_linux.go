package slowdisk

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// volume is a FUSE file that passes requests on to an image, and delays the reads.
type volume struct {
	fs.Inode
	image     *os.File
	sizeBytes int64

	delayNanos   atomic.Int64
	delayedReads atomic.Int64
}

var _ interface {
	fs.NodeGetattrer
	fs.NodeOpener
	fs.NodeReader
	fs.NodeWriter
	fs.NodeFsyncer
} = (*volume)(nil)

// Getattr reports the size, which becomes that of the loop device.
func (v *volume) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Attr = fuse.Attr{Mode: fuse.S_IFREG | 0o600, Size: uint64(v.sizeBytes)}
	return fs.OK
}

// Open disables the page cache of the file, where reads would bypass the delay.
func (*volume) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	const flags = fuse.FOPEN_DIRECT_IO | fuse.FOPEN_PARALLEL_DIRECT_WRITES
	return nil, flags, fs.OK
}

// Read waits for the current delay, and then reads the image.
func (v *volume) Read(_ context.Context, _ fs.FileHandle, buf []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	if nanos := v.delayNanos.Load(); nanos > 0 {
		v.delayedReads.Add(1)
		sleep(nanos)
	}
	n, err := unix.Pread(int(v.image.Fd()), buf, offset)
	if err != nil {
		return nil, fs.ToErrno(err)
	}
	return fuse.ReadResultData(buf[:n]), fs.OK
}

// Write writes to the image without a delay.
func (v *volume) Write(_ context.Context, _ fs.FileHandle, buf []byte, offset int64) (uint32, syscall.Errno) {
	written, err := v.image.WriteAt(buf, offset)
	return uint32(written), fs.ToErrno(err)
}

// Fsync succeeds at once, since the image is temporary.
func (*volume) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno { return fs.OK }

// sleep blocks the thread. Go's timers can be a millisecond late, which would double a typical delay.
func sleep(nanos int64) {
	remaining := unix.NsecToTimespec(nanos)
	for {
		err := unix.Nanosleep(&remaining, &remaining)
		if !errors.Is(err, unix.EINTR) {
			return
		}
	}
}
