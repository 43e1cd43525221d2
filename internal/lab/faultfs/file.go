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

// newFile wraps a backing file that go-fuse has opened, so that faults can be injected into its operations. It also
// returns FOPEN_DIRECT_IO for the reply to the open: reads and writes then bypass the kernel's page cache, which would
// hide them from the faults.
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

// Read serves a FUSE read from the backing file, unless an injected fault makes it fail. It updates the counters that
// tests inspect.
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

// Write serves a FUSE write. Injected faults may delay it, make it fail, or shorten it as on a full disk. The
// overwritten data is saved, so that a failed sync can undo the write.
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

// sync serves fsync, or fdatasync with the flag dataOnly, under the injected faults. A sync that fails with
// Faults.DropUnsynced first undoes the writes since the last successful sync, as a kernel loses dirty pages after a
// write error. Without a fault, the backing file is synced.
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

// Allocate serves fallocate on the backing file, unless the simulated disk is full or read-only. A failed sync can undo
// the growth of the file.
func (f *file) Allocate(ctx context.Context, at, size uint64, mode uint32) syscall.Errno {
	if errno := f.node.state.beforeAllocate(f.node, int64(size)); errno != 0 {
		return errno
	}
	// Changes by other modes, such as punching a hole, cannot be undone, so the whole file then counts as synced.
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

// setattr changes the size, mode, owner or times of an open backing file. It keeps the undo record for failed syncs
// consistent with the size. Growth can be undone like a write. A truncation loses the data at once and cannot be
// undone, so the whole file then counts as synced.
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
