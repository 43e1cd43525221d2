package bulkload

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
)

// maxColumns bounds the memory of a row of empty cells. It is four times the width of an Excel sheet.
const maxColumns = 1 << 16

const quoteAdvice = "correct the quoting, or pass --no-quotes if quotes are ordinary text in this file"

var (
	errUnclosedQuote  = errors.New("a quoted cell is never closed: " + quoteAdvice)
	errTextAfterQuote = errors.New("a quoted cell has text after its closing quote: " + quoteAdvice)
)

// row is a row of CSV.
type row struct {
	line   int64 // number of its first line, from 1
	cells  []string
	filled int   // number of cells that are not blank
	spaced bool  // a space was skipped after some delimiter
	tight  bool  // unquoted text directly follows some delimiter
	err    error // why this row is invalid; the following rows can still be read
}

// rowReader splits CSV into rows. Unlike encoding/csv, it accepts CR as a line end, keeps quoted line breaks unchanged,
// and limits the size of a row.
type rowReader struct {
	in        *bufio.Reader
	delimiter byte
	noQuotes  bool
	skipSpace bool // a space after a delimiter is part of the delimiter

	position Position // after the last row
	rowStart int64    // offset of the current row
	cell     []byte
	err      error // ends the input
}

// next returns the next row that is not blank, or io.EOF.
func (r *rowReader) next() (row, error) {
	for {
		if next, err := r.readRow(); err != nil || next.filled > 0 {
			return next, err
		}
	}
}

// readRow reads one CSV row, which may be blank or span lines, and advances the position; it returns io.EOF at the end.
// A quoting error within one line is stored in the row, so that --skip-bad can skip it. It also records whether spaces
// follow the delimiters, for the detection of the header.
func (r *rowReader) readRow() (row, error) {
	next := row{line: r.position.Lines + 1}
	r.rowStart = r.position.Bytes
	r.accept(byteOrderMark...) // concatenated files have more than one
	for {
		if !r.readCell() {
			next.err = errTextAfterQuote
		}
		cell := string(r.cell)
		if next.cells = append(next.cells, cell); !isBlank(cell) {
			next.filled++
		}
		if !r.accept(r.delimiter) {
			break
		}
		if r.skipSpace && r.accept(' ') {
			next.spaced = true
		} else if c, _ := r.peek(); c > ' ' && c != '"' && c != r.delimiter {
			next.tight = true
		}
		if len(next.cells) == maxColumns {
			r.err = fmt.Errorf("the row has more than %d cells: check --delimiter", maxColumns)
		}
	}
	r.accept('\r')
	r.accept('\n')
	switch {
	case r.err != nil && !errors.Is(r.err, io.EOF):
		return row{}, &LineError{Line: next.line, Err: r.err}
	case r.position.Bytes == r.rowStart:
		return row{}, io.EOF
	}
	if r.position.Lines++; next.err != nil && r.position.Lines > next.line {
		// A stray quote may have swallowed valid rows, so this must not be skipped as one bad line.
		return row{}, &LineError{Line: next.line, Err: next.err}
	}
	return next, nil
}

// readCell reads a CSV cell into r.cell, up to the next delimiter or line end. It returns false if anything other than
// spaces follows the closing quote of a quoted cell.
func (r *rowReader) readCell() (valid bool) {
	r.cell = r.cell[:0]
	quoted := !r.noQuotes && r.accept('"')
	if quoted {
		r.readQuoted()
		for r.delimiter != ' ' && r.accept(' ') {
		}
	}
	length := len(r.cell)
	for c, ok := r.peek(); ok && c != r.delimiter && c != '\r' && c != '\n'; c, ok = r.peek() {
		r.takeUntil(r.delimiter)
	}
	return !quoted || len(r.cell) == length
}

// readQuoted reads the rest of a quoted CSV cell into r.cell, through the closing quote. Two quotes in a row stand for
// one. Line breaks are kept and counted, CRLF as one. At the end of the input it sets errUnclosedQuote.
func (r *rowReader) readQuoted() {
	for previous := byte(0); ; {
		afterQuote := r.accept('"')
		c, ok := r.peek()
		switch {
		case afterQuote && c != '"':
			return
		case !ok:
			if errors.Is(r.err, io.EOF) {
				r.err = errUnclosedQuote
			}
			return
		case c == '\r' || c == '\n' && previous != '\r':
			r.position.Lines++
		}
		previous = c
		if c == '"' || c == '\r' || c == '\n' {
			r.take(c)
		} else {
			r.takeUntil('"')
		}
	}
}

// peek returns the next byte without consuming it, or false once r.err is set.
func (r *rowReader) peek() (byte, bool) {
	if r.err != nil {
		return 0, false
	}
	var head []byte
	if head, r.err = r.in.Peek(1); r.err != nil {
		return 0, false
	}
	return head[0], true
}

// take moves the byte that peek returned into the cell.
func (r *rowReader) take(c byte) {
	r.cell = append(r.cell, c)
	r.discard(1)
}

// takeUntil moves the buffered bytes before a line end or the byte end into the cell.
func (r *rowReader) takeUntil(end byte) {
	buffered, _ := r.in.Peek(r.in.Buffered()) // cannot fail
	n := 0
	for n < len(buffered) && buffered[n] != end && buffered[n] != '\r' && buffered[n] != '\n' {
		n++
	}
	r.cell = append(r.cell, buffered[:n]...)
	r.discard(n)
}

// accept consumes text if the input continues with it.
func (r *rowReader) accept(text ...byte) bool {
	if c, ok := r.peek(); !ok || c != text[0] {
		return false
	}
	if head, _ := r.in.Peek(len(text)); string(head) != string(text) {
		return false
	}
	r.discard(len(text))
	return true
}

func (r *rowReader) discard(n int) {
	_, _ = r.in.Discard(n) // Peek has returned these bytes, so this cannot fail
	if r.position.Bytes += int64(n); r.position.Bytes-r.rowStart > MaxLineBytes {
		r.err = fmt.Errorf("the row is longer than %d bytes: check for an unclosed quote", MaxLineBytes)
	}
}

func isBlank(cell string) bool { return strings.TrimSpace(cell) == "" }
