package backup

import (
	"io"
	"os"
	"path/filepath"

	"github.com/katakv/katakv/internal/store/disk"
)

// Output is where an RDB export goes: a regular file, or a stream that can only be appended to.
type Output struct {
	file   *os.File // nil for a stream
	stream countingWriter
	dir    string // for temporary files
}

// FileOutput returns an Output that replaces the content of file. Temporary files go to its directory.
func FileOutput(file *os.File) *Output { return &Output{file: file, dir: filepath.Dir(file.Name())} }

// StreamOutput returns an Output that appends to a stream, such as a pipe. Temporary files go to dir.
func StreamOutput(stream io.Writer, dir string) *Output {
	return &Output{stream: countingWriter{out: stream}, dir: dir}
}

// Streamed returns the number of bytes that were written to a stream.
func (o *Output) Streamed() int64 { return o.stream.size }

// Rewind discards what an earlier attempt has written, and returns the writer for the next one. A stream cannot be
// rewound, so Streamed must be 0.
func (o *Output) Rewind() (io.Writer, error) {
	if o.file != nil {
		return io.NewOffsetWriter(o.file, 0), o.file.Truncate(0)
	}
	return &o.stream, nil
}

// countingWriter counts the bytes that were written to out.
type countingWriter struct {
	out  io.Writer
	size int64
}

// Write implements [io.Writer].
func (w *countingWriter) Write(data []byte) (int, error) {
	n, err := w.out.Write(data)
	w.size += int64(n)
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
