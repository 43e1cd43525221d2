package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"unicode/utf16"
	"unicode/utf8"
)

// bufferBytes is how much of a stream is read at a time.
const bufferBytes = 64 << 10

var byteOrderMark = []byte("\xef\xbb\xbf")

// Read returns the content of a file, converted by [Decode].
func Read(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	return Decode(data), err
}

// Decode converts the content of a small file that an editor or shell may have saved as UTF-16, or with a byte-order
// mark, to plain UTF-8. Data that is not text, such as a password of random bytes, is returned unchanged.
func Decode(data []byte) []byte {
	in, converted, _ := NewReader(bytes.NewReader(data)) // reading from memory cannot fail
	text, _ := io.ReadAll(in)
	// One random file in 128 starts like UTF-16 without a byte-order mark. In real UTF-16 text nearly every second byte
	// is zero, so data in which less than a third is zero counts as binary.
	if converted && bytes.IndexByte(data[:2], 0) >= 0 && 3*bytes.Count(data, []byte{0}) < len(data) {
		return data
	}
	if !utf8.Valid(text) {
		return data
	}
	return text
}

// NewReader returns a reader that converts a user's text to UTF-8 without a byte-order mark. It recognizes UTF-16 by
// its byte-order mark, or by the zero byte that an ASCII first character has in UTF-16; converted is then true. Other
// encodings pass through.
func NewReader(in io.Reader) (text io.Reader, converted bool, err error) {
	buffered := bufio.NewReaderSize(in, bufferBytes)
	head, err := buffered.Peek(len(byteOrderMark))
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, false, err
	}
	var order binary.ByteOrder
	switch {
	case bytes.Equal(head, byteOrderMark):
		_, err = buffered.Discard(len(byteOrderMark))
		return buffered, false, err
	case len(head) < 2:
		return buffered, false, nil
	case head[0] == 0xff && head[1] == 0xfe, head[0] != 0 && head[1] == 0:
		order = binary.LittleEndian
	case head[0] == 0xfe && head[1] == 0xff, head[0] == 0 && head[1] != 0:
		order = binary.BigEndian
	default:
		return buffered, false, nil
	}
	if order.Uint16(head) == '\ufeff' {
		if _, err := buffered.Discard(2); err != nil {
			return nil, false, err
		}
	}
	return &utf16Reader{in: buffered, order: order}, true, nil
}

// utf16Reader converts UTF-16 to UTF-8. It writes invalidByte for invalid characters, so that a parser can
// refuse the line.
type utf16Reader struct {
	in    *bufio.Reader
	order binary.ByteOrder
	out   []byte // buffer of ready
	ready []byte // converted and not yet read
	err   error  // to return after ready
}

// invalidByte never occurs in UTF-8.
const invalidByte = 0xff

// Read implements io.Reader: it returns the UTF-16 input as UTF-8. An error of the input is returned only after all
// text that was converted before it.
func (r *utf16Reader) Read(p []byte) (int, error) {
	for len(r.ready) == 0 && r.err == nil {
		r.convert()
	}
	n := copy(p, r.ready)
	if r.ready = r.ready[n:]; n > 0 || len(p) == 0 {
		return n, nil
	}
	return 0, r.err
}

// convert refills r.ready by converting buffered UTF-16 input to UTF-8. An unpaired surrogate or a truncated character
// becomes invalidByte, so that a parser rejects the line instead of accepting altered text.
func (r *utf16Reader) convert() {
	r.out = r.out[:0]
	// Block for input only while there is no output yet. With four bytes buffered, even a surrogate pair is complete.
	for r.err == nil && len(r.out) < bufferBytes && (len(r.out) == 0 || r.in.Buffered() >= 4) {
		var head []byte
		if head, r.err = r.in.Peek(2); r.err != nil {
			if len(head) > 0 { // the input ends in the middle of a character
				r.out = append(r.out, invalidByte)
			}
			break
		}
		char, size := rune(r.order.Uint16(head)), 2
		if utf16.IsSurrogate(char) {
			pair, _ := r.in.Peek(4)
			if len(pair) == 4 {
				char = utf16.DecodeRune(char, rune(r.order.Uint16(pair[2:])))
				size = 4
			}
			if len(pair) < 4 || char == utf8.RuneError {
				r.out, char, size = append(r.out, invalidByte), -1, 2
			}
		}
		if char >= 0 {
			r.out = utf8.AppendRune(r.out, char)
		}
		_, _ = r.in.Discard(size) // Peek has returned it, so this cannot fail
	}
	r.ready = r.out
}
