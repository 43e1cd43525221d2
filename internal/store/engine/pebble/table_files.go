package pebble

import (
	"bufio"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tableWriteBytes is how much of a table is written at a time. Pebble would make a system call for each 4 KiB, and the
// kernel would allocate its cache page by page.
const tableWriteBytes = 256 << 10

// tableFiles is a file system that writes tables in large chunks, and lets reads of tables overlap. Use it as a
// pointer, because Pebble compares file systems.
type tableFiles struct {
	vfs.FS
	reads *tableReads
	log   *slog.Logger
}

// Unwrap implements vfs.FS.
func (fs *tableFiles) Unwrap() vfs.FS { return fs.FS }

// Create implements vfs.FS. It buffers the writes of table files, which Pebble would write with one system call for
// each 4 KiB. Other files are not buffered.
func (fs *tableFiles) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, category)
	if err != nil || !strings.HasSuffix(name, ".sst") {
		return f, err
	}
	f = &timedFile{File: f, name: name, log: fs.log}
	return &bufferedTable{File: f, buffer: bufio.NewWriterSize(f, tableWriteBytes)}, nil
}

// Open implements vfs.FS. It wraps a table that Pebble opens for random reads, so that its readers let other
// goroutines run while they wait for the disk. Pebble opens a table a second time to read much of it sequentially;
// that file, like all others, is not wrapped.
func (fs *tableFiles) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	if err != nil || !slices.Contains(opts, vfs.RandomReadsOption) {
		return f, err
	}
	return fs.reads.wrap(f)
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
