package faultfs

import (
	"context"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// file is an open file. The library's file is a field, not embedded: its other methods would bypass the faults, for
// example by giving its descriptor to the kernel for reads and writes (FUSE passthrough).
type file struct {
	node   *node
	inner  *fs.LoopbackFile
	number int // the descriptor of inner, until Release
}

var _ interface {
	fs.FileReader
	fs.FileWriter
	fs.FileFlusher
	fs.FileReleaser
	fs.FileGetattrer
	fs.FileAllocater
	fs.FileLseeker
} = (*file)(nil)

// newFile wraps a file that the library has opened. It returns the flags for the reply to the open, which make reads
// and writes bypass the page cache.
func newFile(n *node, handle fs.FileHandle) (fs.FileHandle, uint32, syscall.Errno) {
	inner, ok := handle.(*fs.LoopbackFile)
	if !ok {
		return nil, 0, syscall.EIO
	}
	number, ok := inner.PassthroughFd()
	if !ok {
		return nil, 0, syscall.EBADF
	}
	return &file{node: n, inner: inner, number: number}, fuse.FOPEN_DIRECT_IO, 0
}

// Read reads from the file.
func (f *file) Read(_ context.Context, buffer []byte, at int64) (fuse.ReadResult, syscall.Errno) {
	f.node.state.count(func(c *Counters) { c.Reads++ })
	if errno := f.node.state.beforeRead(f.node); errno != 0 {
		return nil, errno
	}
	n, err := unix.Pread(f.number, buffer, at)
	if err != nil {
		return nil, fs.ToErrno(err)
	}
	f.node.state.count(func(c *Counters) { c.ReadBytes += uint64(n) })
	return fuse.ReadResultData(buffer[:n]), 0
}

// Write writes to the file.
func (f *file) Write(ctx context.Context, data []byte, at int64) (uint32, syscall.Errno) {
	f.node.state.count(func(c *Counters) { c.Writes++ })
	allowed, errno := f.node.state.beforeWrite(ctx, f.node, len(data))
	if errno != 0 {
		return 0, errno
	}
	n, err := f.node.unsynced.write(f.number, data[:allowed], at)
	if err != nil {
		return 0, fs.ToErrno(err)
	}
	f.node.state.count(func(c *Counters) { c.WrittenBytes += uint64(n) })
	return uint32(n), 0
}

// dataOnly is FUSE_FSYNC_FDATASYNC of the kernel's fuse.h.
const dataOnly = 1

// sync is fsync, or fdatasync with the flag dataOnly.
func (f *file) sync(ctx context.Context, flags uint32) syscall.Errno {
	f.node.state.count(func(c *Counters) { c.Syncs++ })
	drop, errno := f.node.state.beforeSync(ctx, f.node)
	if drop {
		bytes, err := f.node.unsynced.drop(f.number)
		f.node.state.count(func(c *Counters) { c.DroppedBytes += bytes })
		if err != nil {
			return fs.ToErrno(err)
		}
	}
	if errno != 0 {
		return errno
	}
	return fs.ToErrno(f.node.unsynced.sync(func() error {
		if flags&dataOnly != 0 {
			return syncData(f.number)
		}
		return unix.Fsync(f.number)
	}))
}

// Flush answers close. ENOSYS tells the kernel to send no more such requests, since there is nothing to flush. That
// matters for a process between fork and exec, which must not wait for an answer.
func (f *file) Flush(context.Context) syscall.Errno { return syscall.ENOSYS }

// Release ends the file.
func (f *file) Release(ctx context.Context) syscall.Errno { return f.inner.Release(ctx) }

// Getattr returns the attributes.
func (f *file) Getattr(ctx context.Context, out *fuse.AttrOut) syscall.Errno {
	return f.inner.Getattr(ctx, out)
}

// Lseek finds data and holes.
func (f *file) Lseek(ctx context.Context, at uint64, whence uint32) (uint64, syscall.Errno) {
	return f.inner.Lseek(ctx, at, whence)
}

// Allocate allocates space for the file, or executes another mode of fallocate.
func (f *file) Allocate(ctx context.Context, at, size uint64, mode uint32) syscall.Errno {
	if errno := f.node.state.beforeAllocate(f.node, int64(size)); errno != 0 {
		return errno
	}
	if mode&^allocateKeepSize != 0 { // the mode changes existing data
		defer f.node.unsynced.markSynced()
	}
	return fs.ToErrno(f.node.unsynced.grow(f.number, func() error {
		if errno := f.inner.Allocate(ctx, at, size, mode); errno != 0 {
			return errno
		}
		return nil
	}))
}

// setattr changes a size, a mode, an owner or times. Data beyond a smaller size is lost at once.
func (f *file) setattr(ctx context.Context, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	change := func() error {
		if errno := f.inner.Setattr(ctx, in, out); errno != 0 {
			return errno
		}
		return nil
	}
	size, sized := in.GetSize()
	if !sized {
		return fs.ToErrno(change())
	}
	now, err := sizeOf(f.number)
	if err != nil {
		return fs.ToErrno(err)
	}
	if int64(size) < now {
		defer f.node.unsynced.markSynced()
		return fs.ToErrno(change())
	}
	return fs.ToErrno(f.node.unsynced.grow(f.number, change))
}
