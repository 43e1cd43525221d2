package bulkload

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
)

// stream splits the input into records, and knows the position that it has reached.
type stream interface {
	// next returns the text of the next record, which the caller may keep, and the number of its first line. The text
	// is nil if there is none, as on a blank line. At the end of the input the error is io.EOF or errUnclosed.
	next() (text []byte, line int64, err error)
	// at returns the position after the last record.
	at() Position
}

// errUnclosed is returned at the end of an input that began with "[" and has no matching "]".
var errUnclosed = errors.New(`the list that the input began with has no end: "]" is missing`)

// newStream returns the reader that splits a JSON input into records; the caller then skips the input to from. If the
// input begins with "[", or if its first line is only "{", it is JSON that may span lines. Any other input has one
// record on each line. A resumed list is already past its "[".
func newStream(in *bufio.Reader, from Position) stream {
	if list, document := looksLikeDocument(in); document {
		return &documentReader{in: in, position: from, open: list && from.Bytes > 0}
	}
	return &lineReader{in: in, position: from}
}

// looksLikeDocument peeks at the beginning of a JSON input. list reports that it begins with "[". document reports that
// records may span lines: the input is a list, or its first line is only "{". It peeks one byte at a time, since more
// may not have arrived yet on a pipe.
func looksLikeDocument(in *bufio.Reader) (list, document bool) {
	brace := false
	for n := 1; ; n++ {
		head, err := in.Peek(n)
		if err != nil {
			return false, false
		}
		switch c := head[n-1]; {
		case c == '\n' && brace:
			return false, true
		case c == ' ' || c == '\t' || c == '\r' || c == '\n':
		case c == '{' && !brace:
			brace = true
		default:
			return c == '[' && !brace, c == '[' && !brace
		}
	}
}

// documentReader reads the values of a JSON list, or values that follow one another. Commas between them are optional.
type documentReader struct {
	in       *bufio.Reader
	position Position
	open     bool // inside a list
}

func (r *documentReader) at() Position { return r.position }

// readByte returns the next byte, and advances the position past it.
func (r *documentReader) readByte() (byte, error) {
	c, err := r.in.ReadByte()
	if err == nil {
		r.position.Bytes++
		if c == '\n' {
			r.position.Lines++
		}
	}
	return c, err
}

// next returns the next JSON value of the input, compacted to one line, and the number of its first line. It skips
// white space, commas and the brackets of a top-level list. An input that ends inside the list gives errUnclosed. See
// [stream].
func (r *documentReader) next() ([]byte, int64, error) {
	for {
		c, err := r.readByte()
		line := r.position.Lines + 1
		switch {
		case errors.Is(err, io.EOF) && r.open:
			return nil, line, errUnclosed
		case err != nil:
			return nil, line, err
		case c == ' ' || c == '\t' || c == '\r' || c == '\n' || c == ',':
		case c == '[' && !r.open:
			r.open = true
		case c == ']' && r.open:
			r.open = false
		default:
			text, err := r.readValue(c)
			if err == nil {
				err = r.skipToNextLine()
			}
			return onOneLine(text), line, err
		}
	}
}

// readValue reads the rest of a JSON value that begins with c. It only finds the value's end, by tracking strings and
// nesting, and leaves validation to the parser. If the input ends first, it returns the incomplete value, which the
// parser will reject.
func (r *documentReader) readValue(c byte) ([]byte, error) {
	line := r.position.Lines + 1
	text := []byte{c}
	depth, quoted, escaped := 0, false, false
	for {
		switch {
		case escaped:
			escaped = false
		case quoted:
			escaped, quoted = c == '\\', c != '"'
		case c == '"':
			quoted = true
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
		}
		if depth <= 0 && !quoted && (c == '}' || c == ']' || c == '"') {
			return text, nil
		}
		// A number or literal has no closing character, and ends before the next separator.
		if next, err := r.in.Peek(1); err != nil || depth == 0 && !quoted &&
			bytes.IndexByte([]byte(" \t\r\n,]"), next[0]) >= 0 {
			if errors.Is(err, io.EOF) {
				err = nil
			}
			return text, err
		}
		c, _ = r.readByte() // Peek has returned it, so this cannot fail
		text = append(text, c)
		if err := checkLength(text); err != nil {
			return nil, &LineError{Line: line, Err: err}
		}
	}
}

// skipToNextLine skips the comma and the line end after a value, so that the position is the beginning of a line.
func (r *documentReader) skipToNextLine() error {
	for {
		next, err := r.in.Peek(1)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil || bytes.IndexByte([]byte(" \t\r\n,"), next[0]) < 0 {
			return err
		}
		if c, _ := r.readByte(); c == '\n' {
			return nil
		}
	}
}

// onOneLine returns JSON without white space between its tokens if it spans lines.
func onOneLine(text []byte) []byte {
	var compact bytes.Buffer
	if bytes.IndexByte(text, '\n') < 0 || json.Compact(&compact, text) != nil {
		return text
	}
	return compact.Bytes()
}
