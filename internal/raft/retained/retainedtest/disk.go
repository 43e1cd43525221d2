package retainedtest

import (
	"errors"
	"io"
	"slices"

	"github.com/katakv/katakv/internal/raft/retained"
)

var errClosed = errors.New("the file is closed")

// Disk holds files. The zero value is empty.
type Disk struct {
	// WriteError, unless nil, fails all writes.
	WriteError error
	// Files are the open files, the oldest first.
	Files []*File
}

// File implements [retained.File].
type File struct {
	disk *Disk
	Data []byte
}

// Create returns a new file.
func (d *Disk) Create() (retained.File, error) {
	f := &File{disk: d}
	d.Files = append(d.Files, f)
	return f, nil
}

// Bytes returns the size of the open files.
func (d *Disk) Bytes() (bytes int) {
	for _, f := range d.Files {
		bytes += len(f.Data)
	}
	return bytes
}

func (f *File) isClosed() bool { return !slices.Contains(f.disk.Files, f) }

// ReadAt implements [io.ReaderAt].
func (f *File) ReadAt(p []byte, offset int64) (int, error) {
	switch {
	case f.isClosed():
		return 0, errClosed
	case int(offset)+len(p) > len(f.Data):
		return 0, io.ErrUnexpectedEOF
	}
	return copy(p, f.Data[offset:]), nil
}

// WriteAt implements [io.WriterAt], but cuts the file after p.
func (f *File) WriteAt(p []byte, offset int64) (int, error) {
	switch {
	case f.isClosed():
		return 0, errClosed
	case f.disk.WriteError != nil:
		return 0, f.disk.WriteError
	}
	f.Data = append(f.Data[:offset], p...)
	return len(p), nil
}

// Close removes the file.
func (f *File) Close() error {
	f.disk.Files = slices.DeleteFunc(f.disk.Files, func(other *File) bool { return other == f })
	return nil
}

// Evict does nothing: there is no page cache.
func (*File) Evict() {}
