package aof

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/katakv/katakv/internal/store/syntax"
)

// bufferBytes is how much of a file is read at a time. It also bounds an annotation.
const bufferBytes = 256 << 10

// ErrTruncated says that the file ends within a command.
var ErrTruncated = errors.New("the file ends within a command")

// TooLargeError says that an argument was skipped because of its size.
type TooLargeError struct{ Bytes int64 }

// Error implements error.
func (e *TooLargeError) Error() string { return fmt.Sprintf("an argument has %d bytes", e.Bytes) }

// Reader reads commands argument by argument, so that none has to fit into memory. The format is that of the Redis
// protocol, with annotations between commands:
//
//	#TS:1700000000 CRLF
//	*2 CRLF  $6 CRLF SELECT CRLF  $1 CRLF 0 CRLF
type Reader struct {
	in           *bufio.Reader
	offset, size int64
	start        int64 // of the current command
	left         int   // arguments of the current command
}

// NewReader reads the commands of a file from an offset on.
func NewReader(file *io.SectionReader, offset int64) *Reader {
	rest := io.NewSectionReader(file, offset, file.Size()-offset)
	return &Reader{in: bufio.NewReaderSize(rest, bufferBytes), offset: offset, size: file.Size(), start: offset}
}

// Start returns the offset of the current command, also after an error.
func (r *Reader) Start() int64 { return r.start }

// Left returns how many arguments of the current command have not been read.
func (r *Reader) Left() int { return r.left }

// Next skips the rest of the current command, and returns the number of arguments of the next one, including its name.
// It returns io.EOF at the end of the file.
func (r *Reader) Next() (int, error) {
	if err := r.Skip(); err != nil {
		return 0, err
	}
	for {
		r.start = r.offset
		line, err := r.line()
		annotation := len(line) > 0 && line[0] == '#'
		switch {
		// A line that begins with # is an annotation, such as a timestamp. Even a truncated one loses no command.
		case errors.Is(err, io.EOF) && (annotation || len(line) == 0):
			return 0, io.EOF
		case err == nil && annotation:
			continue
		}
		count, err := parseHeader(line, err, '*')
		if err == nil && (count < 1 || count > math.MaxInt32) {
			err = fmt.Errorf("a command cannot have %d arguments", count)
		}
		if err != nil {
			return 0, err
		}
		r.left = int(count)
		return r.left, nil
	}
}

// Skip discards the unread arguments of the current command, each with the CRLF after it.
func (r *Reader) Skip() error {
	for r.left > 0 {
		size, err := r.beginArg()
		if err == nil {
			err = r.discard(size + 2)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// AppendArg appends the next argument of the current command to dst. If the argument has more than maxBytes, it is
// skipped, so that reading can continue, and the error is a [*TooLargeError].
func (r *Reader) AppendArg(dst []byte, maxBytes int) ([]byte, error) {
	size, err := r.beginArg()
	if err != nil {
		return dst, err
	}
	if size > int64(maxBytes) {
		if err := r.discard(size + 2); err != nil {
			return dst, err
		}
		return dst, &TooLargeError{size}
	}
	dst = slices.Grow(dst, int(size))
	n, err := io.ReadFull(r.in, dst[len(dst):len(dst)+int(size)])
	if r.offset += int64(n); err != nil {
		return dst, err
	}
	return dst[:len(dst)+n], r.discard(2) // like Redis, it does not check that these are CRLF
}

// beginArg reads the header of the next argument, such as $5, and returns the argument's size. It returns ErrTruncated
// unless the file still holds that many bytes and a CRLF, so that a corrupt size causes no large allocation.
func (r *Reader) beginArg() (int64, error) {
	r.left--
	line, err := r.line()
	size, err := parseHeader(line, err, '$')
	if err == nil && size > r.size-r.offset-2 {
		err = ErrTruncated
	}
	return size, err
}

func (r *Reader) line() ([]byte, error) {
	line, err := r.in.ReadSlice('\n')
	r.offset += int64(len(line))
	return line, err
}

// discard skips bytes of the AOF, which the caller has checked to lie within the file's size, and advances the offset.
func (r *Reader) discard(bytes int64) error {
	n, err := r.in.Discard(int(bytes))
	r.offset += int64(n)
	if errors.Is(err, io.EOF) { // the file has shrunk, which must not look like its regular end
		return io.ErrUnexpectedEOF
	}
	return err
}

// parseHeader returns the number in a RESP header line such as *3 or $5, whose first byte must be kind. readErr is the
// error of reading the line. A wrong first byte is reported even at the end of the file, so that corruption is not
// mistaken for truncation.
func parseHeader(line []byte, readErr error, kind byte) (int64, error) {
	switch {
	case len(line) > 0 && line[0] != kind:
		return 0, fmt.Errorf("expected %q, found %.20q", kind, line)
	case errors.Is(readErr, io.EOF):
		return 0, ErrTruncated
	case readErr != nil && !errors.Is(readErr, bufio.ErrBufferFull):
		return 0, readErr
	}
	n, ok := syntax.ParseInt(bytes.TrimSuffix(line[1:len(line)-1], []byte("\r")))
	if !ok || n < 0 {
		return 0, fmt.Errorf("expected a length, found %.20q", line)
	}
	return n, nil
}
