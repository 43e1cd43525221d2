package pebble

import (
	"bufio"
	"errors"
	"runtime"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// tableWriteBytes is how much of a table is written at a time. Pebble would make a system call for each 4 KiB, and the
// kernel would allocate its cache page by page.
const tableWriteBytes = 256 << 10

// tableFiles is a file system that writes tables in large pieces, and lets reads of tables overlap. Use it as a
// pointer, because Pebble compares file systems.
type tableFiles struct {
	vfs.FS
	mayYield func() bool // see Options.ReadsMayYield
}

// Unwrap implements vfs.FS.
func (fs *tableFiles) Unwrap() vfs.FS { return fs.FS }

// Create implements vfs.FS.
func (fs *tableFiles) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, category)
	if err != nil || !strings.HasSuffix(name, ".sst") {
		return f, err
	}
	return &bufferedTable{File: f, buffer: bufio.NewWriterSize(f, tableWriteBytes)}, nil
}

// Open implements vfs.FS. Pebble opens a table for random reads, and a second time if it reads much of it in order.
func (fs *tableFiles) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	if err != nil || fs.mayYield == nil || !slices.Contains(opts, vfs.RandomReadsOption) || f.Fd() == vfs.InvalidFd {
		return f, err
	}
	return &yieldingTable{File: f, fd: int(f.Fd()), mayYield: fs.mayYield}, nil
}

// bufferedTable is a table that is being written. Nobody reads it before it is closed.
type bufferedTable struct {
	vfs.File
	buffer *bufio.Writer
}

// Write implements vfs.File.
func (t *bufferedTable) Write(p []byte) (int, error) { return t.buffer.Write(p) }

// Sync implements vfs.File.
func (t *bufferedTable) Sync() error { return t.flushAnd(t.File.Sync) }

// SyncData implements vfs.File.
func (t *bufferedTable) SyncData() error { return t.flushAnd(t.File.SyncData) }

// SyncTo implements vfs.File.
func (t *bufferedTable) SyncTo(length int64) (fullSync bool, err error) {
	if err := t.buffer.Flush(); err != nil {
		return false, err
	}
	return t.File.SyncTo(length)
}

// Close implements vfs.File.
func (t *bufferedTable) Close() error { return errors.Join(t.buffer.Flush(), t.File.Close()) }

func (t *bufferedTable) flushAnd(sync func() error) error {
	if err := t.buffer.Flush(); err != nil {
		return err
	}
	return sync()
}

// yieldingTable is a table whose readers let other goroutines run while the disk works.
//
// A goroutine in a system call keeps its processor for up to ten milliseconds. So with plain reads the disk gets only
// one request for each processor at a time, and the processors are idle meanwhile.
type yieldingTable struct {
	vfs.File
	fd       int
	mayYield func() bool
}

// ReadAt implements vfs.File. If the kernel does not have the bytes in memory, it starts reading them, lets others
// start their reads, and then waits. The last step alone gives the result, so errors of the others do not matter.
func (t *yieldingTable) ReadAt(p []byte, offset int64) (int, error) {
	if !t.mayYield() {
		return t.File.ReadAt(p, offset)
	}
	n, err := unix.Preadv2(t.fd, [][]byte{p}, offset, unix.RWF_NOWAIT)
	switch {
	case err == nil && n == len(p):
		return n, nil
	case err == nil || errors.Is(err, unix.EAGAIN): // other errors: this file system cannot tell what is in memory
		_ = unix.Fadvise(t.fd, offset, int64(len(p)), unix.FADV_WILLNEED)
		runtime.Gosched()
	}
	return t.File.ReadAt(p, offset)
}
