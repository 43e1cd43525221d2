package backup

import (
	"io"
	"os"

	"github.com/katakv/katakv/internal/store/disk"
)

// Stream is the output of an RDB export that can only be appended to.
type Stream struct {
	Out io.Writer
	// Size is the number of bytes that were written to Out.
	Size int64
}

// Write implements [io.Writer].
func (s *Stream) Write(data []byte) (int, error) {
	n, err := s.Out.Write(data)
	s.Size += int64(n)
	return n, err
}

// exportFile is a file that an RDB export writes: the result, or the spool of a large collection. It syncs after each
// syncBytes, which also keeps dirty pages from filling a container's memory.
type exportFile struct {
	export *export
	// file is nil for a spool that nothing was written to.
	file           *os.File
	size, unsynced int64
}

// Write implements [io.Writer].
func (f *exportFile) Write(data []byte) (int, error) {
	n, err := f.WriteAt(data, f.size)
	f.size += int64(n)
	return n, err
}

// WriteAt implements [io.WriterAt].
func (f *exportFile) WriteAt(data []byte, offset int64) (n int, err error) {
	if err = f.export.ctx.Err(); err == nil && f.export.BeforeWrite != nil {
		err = f.export.BeforeWrite(len(data))
	}
	if err == nil && f.file == nil {
		f.file, err = disk.CreateUnnamed(f.export.dir)
	}
	if err == nil {
		n, err = f.file.WriteAt(data, offset)
	}
	if f.unsynced += int64(n); err == nil && f.unsynced >= syncBytes {
		f.unsynced, err = 0, f.file.Sync()
	}
	return n, err
}

// ReadAt implements [io.ReaderAt].
func (f *exportFile) ReadAt(data []byte, offset int64) (int, error) {
	if err := f.export.ctx.Err(); err != nil {
		return 0, err
	}
	return f.file.ReadAt(data, offset)
}

func (f *exportFile) close() {
	if f.file != nil {
		_ = f.file.Close() // nothing of a spool is kept
	}
}
