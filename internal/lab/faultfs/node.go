package faultfs

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// node is a file or directory: the library's node, which passes everything on, with the faults in front of it.
type node struct {
	*fs.LoopbackNode
	state    *state
	unsynced unsynced
}

// The library detects the operations of a node by these interfaces. LoopbackNode implements the others.
var _ interface {
	fs.NodeWrapChilder
	fs.NodeOpener
	fs.NodeCreater
	fs.NodeOpendirHandler
	fs.NodeFsyncer
	fs.NodeStatfser
	fs.NodeSetattrer
	fs.NodeMknoder
	fs.NodeMkdirer
	fs.NodeSymlinker
	fs.NodeLinker
	fs.NodeUnlinker
	fs.NodeRmdirer
	fs.NodeRenamer
	fs.NodeTmpfiler
	fs.NodeCopyFileRanger
} = (*node)(nil)

// WrapChild wraps the library's nodes.
func (n *node) WrapChild(_ context.Context, ops fs.InodeEmbedder) fs.InodeEmbedder {
	return &node{LoopbackNode: ops.(*fs.LoopbackNode), state: n.state}
}

// path returns the path in the backing directory.
func (n *node) path() string {
	return filepath.Join(n.RootData.Path, n.Path(n.Root()))
}

// under reports whether n is the directory with this relative name, or lies in it.
func (n *node) under(dir string) bool {
	path := n.Path(n.Root())
	return path == dir || strings.HasPrefix(path, dir+"/")
}

// backingFlags converts the flags of an open for the backing file. Writers must also read, to save the data that they
// overwrite. O_DIRECT is removed, so that writes need not be aligned to blocks.
func backingFlags(flags uint32) uint32 {
	if flags&unix.O_ACCMODE == unix.O_WRONLY {
		flags = flags&^unix.O_ACCMODE | unix.O_RDWR
	}
	return flags &^ openDirect
}

// Open serves a FUSE open: it opens the backing file, and wraps it for fault injection. Opening for writing or
// truncation fails while the simulated disk is read-only.
func (n *node) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	if flags&unix.O_ACCMODE != unix.O_RDONLY || flags&unix.O_TRUNC != 0 {
		if errno := n.state.beforeChange(n, false); errno != 0 {
			return nil, 0, errno
		}
	}
	handle, _, errno := n.LoopbackNode.Open(ctx, backingFlags(flags))
	if errno != 0 {
		return nil, 0, errno
	}
	if flags&unix.O_TRUNC != 0 {
		// A truncation cannot be undone, so a failed sync must not restore the data from before it.
		n.unsynced.markSynced()
	}
	return newFile(n, handle)
}

// Create serves a FUSE create: it creates and opens the backing file, and wraps it for fault injection. It fails while
// the simulated disk is read-only or full.
func (n *node) Create(
	ctx context.Context, name string, flags, mode uint32, out *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	if errno := n.state.beforeChange(n, true); errno != 0 {
		return nil, nil, 0, errno
	}
	inode, handle, _, errno := n.LoopbackNode.Create(ctx, name, backingFlags(flags), mode, out)
	if errno != 0 {
		return nil, nil, 0, errno
	}
	made, ok := inode.Operations().(*node)
	if !ok {
		return nil, nil, 0, syscall.EIO
	}
	file, fuseFlags, errno := newFile(made, handle)
	return inode, file, fuseFlags, errno
}

// Tmpfile is refused, so that programs fall back to files with names.
func (n *node) Tmpfile(
	context.Context, uint32, uint32, *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	return nil, nil, 0, syscall.EOPNOTSUPP
}

// CopyFileRange is refused, so that programs copy by reads and writes, to which the faults apply.
func (n *node) CopyFileRange(
	context.Context, fs.FileHandle, uint64, *fs.Inode, fs.FileHandle, uint64, uint64, uint64,
) (uint32, syscall.Errno) {
	return 0, syscall.EOPNOTSUPP
}

// Fsync syncs a file.
func (n *node) Fsync(ctx context.Context, handle fs.FileHandle, flags uint32) syscall.Errno {
	f, ok := handle.(*file)
	if !ok {
		return syscall.EBADF
	}
	return f.sync(ctx, flags)
}

// directory is an open directory.
type directory struct {
	entries
	node *node
}

// entries is what the library needs to list a directory.
type entries interface {
	fs.FileReaddirenter
	fs.FileReleasedirer
	fs.FileSeekdirer
}

// OpendirHandle serves a FUSE opendir. It wraps the backing directory's handle, so that injected faults also apply to
// syncs of the directory.
func (n *node) OpendirHandle(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	handle, fuseFlags, errno := n.LoopbackNode.OpendirHandle(ctx, flags)
	if errno != 0 {
		return nil, 0, errno
	}
	list, ok := handle.(entries)
	if !ok {
		return nil, 0, syscall.EIO
	}
	return &directory{entries: list, node: n}, fuseFlags, 0
}

// Fsyncdir serves an fsync of a directory: injected faults may delay it or make it fail, and otherwise it syncs the
// backing directory. DropUnsynced has no effect on it, since this file system never loses directory entries.
func (d *directory) Fsyncdir(ctx context.Context, _ uint32) syscall.Errno {
	d.node.state.count(func(c *Counters) { c.DirSyncs++ })
	if d.node.state.get().NoDirSyncs {
		return syscall.EINVAL
	}
	if _, errno := d.node.state.beforeSync(ctx, d.node); errno != 0 {
		return errno
	}
	f, err := os.Open(d.node.path())
	if err != nil {
		return fs.ToErrno(err)
	}
	defer f.Close()
	return fs.ToErrno(unix.Fsync(int(f.Fd())))
}

// Statfs serves a FUSE statfs from the backing file system. With the faults Full and ShowFull it caps the free space at
// what the simulated disk has left, so that a program can notice that the disk is filling up.
func (n *node) Statfs(ctx context.Context, out *fuse.StatfsOut) syscall.Errno {
	errno := n.LoopbackNode.Statfs(ctx, out)
	faults := n.state.get()
	if errno != 0 || !faults.Full || !faults.ShowFull || out.Bsize == 0 || !n.state.appliesTo(n) {
		return errno
	}
	left := uint64(max(faults.FullAfterBytes, 0)) / uint64(out.Bsize)
	out.Bfree, out.Bavail = min(out.Bfree, left), min(out.Bavail, left)
	return 0
}

// Setattr serves a FUSE change of size, mode, owner or times. It fails while the simulated disk is read-only.
func (n *node) Setattr(ctx context.Context, handle fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	if errno := n.state.beforeChange(n, false); errno != 0 {
		return errno
	}
	f, open := handle.(*file)
	if !open {
		// Without an open file the old size is not saved, so a failed sync cannot undo this change or earlier writes.
		if _, sized := in.GetSize(); sized {
			n.unsynced.markSynced()
		}
		return n.LoopbackNode.Setattr(ctx, nil, in, out)
	}
	return f.setattr(ctx, in, out)
}
