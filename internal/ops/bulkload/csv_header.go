package bulkload

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

const (
	// sampleBytes is how much of the input is searched for the header. It holds the header of the widest Excel sheet.
	sampleBytes = 1 << 20
	// sampleRows is how many non-blank rows are searched for the header. Report titles take far fewer.
	sampleRows = 100
	// usualDelimiters are detected. The first is assumed for a single column.
	usualDelimiters = ",;\t|"
)

// sepLine matches the first line of a file that declares its delimiter to Excel.
var sepLine = regexp.MustCompile(`(?i)^"?sep=([\t !#-~])"?[,;\t ]*[\r\n]`)

// header describes the layout of a CSV input.
type header struct {
	row       // its cells are the column names; its line is 0 if the input has no header row
	delimiter byte
	skipSpace bool
	end       Position // where the records begin
	rival     int64    // another line that could be the header, or 0
}

// findHeader detects the delimiter and the header of a CSV input from a sample of its beginning. It tries each
// candidate delimiter. The header is the earliest row that names the key column, split by the delimiter that gives it
// the most cells. If another delimiter or row fits as well, it returns an error that names the flag to use, rather than
// guess.
func findHeader(sample []byte, config *Config) (header, error) {
	delimiters, skip := usualDelimiters, config.CSV.HeaderLine-1
	if sep := sepLine.FindSubmatch(sample); sep != nil {
		delimiters, skip = string(sep[1]), max(skip, 1)
	}
	var all, found []header
	var unreadable error
	for _, delimiter := range []byte(cmp.Or(config.CSV.Delimiter, delimiters)) {
		rows, err := sampleHeaders(sample, delimiter, skip, config.CSV)
		all, unreadable = append(all, rows...), cmp.Or(unreadable, err)
		if h, ok := chooseHeader(rows, config); ok {
			found = append(found, h)
		}
	}
	if len(found) == 0 {
		return header{}, explainNoHeader(all, unreadable, config)
	}
	h := slices.MinFunc(found, func(a, b header) int {
		return cmp.Or(cmp.Compare(a.line, b.line), cmp.Compare(len(b.cells), len(a.cells)))
	})
	for _, other := range found {
		switch {
		case other.line != h.line:
		case other.delimiter != h.delimiter && other.filled > 1:
			return h, fmt.Errorf("line %d: the delimiter could be %q or %q: select it with --delimiter",
				h.line, h.delimiter, other.delimiter)
		case other.rival != 0 && len(other.cells) == len(h.cells):
			return h, fmt.Errorf("the header could be line %d or line %d: select it with --header-line",
				min(h.line, other.rival), max(h.line, other.rival))
		}
	}
	if len(config.CSV.Columns) > 0 && config.CSV.HeaderLine == 0 { // the first row is a record
		h.row, h.end = row{}, skipLines(sample, skip).position
	}
	return h, nil
}

// skipLines returns a reader that is positioned after the first n lines of the sample, whatever they contain.
func skipLines(sample []byte, n int64) *rowReader {
	r := &rowReader{in: bufio.NewReader(bytes.NewReader(sample)), noQuotes: true}
	for r.position.Lines < n && r.err == nil {
		_, _ = r.readRow() // the next read returns the error again
	}
	return r
}

// sampleHeaders splits the first rows of a CSV sample by one delimiter, after skip lines, and returns them as
// candidates for the header. There is only one candidate if the user has given the header's line or the columns. The
// error is the parse error that ended the rows, if any.
func sampleHeaders(sample []byte, delimiter byte, skip int64, options CSV) (rows []header, err error) {
	r := skipLines(sample, skip)
	r.delimiter, r.noQuotes, r.skipSpace = delimiter, options.NoQuotes, delimiter != ' '
	next, err := r.next()
	for err == nil && len(rows) < sampleRows {
		h := header{row: next, delimiter: delimiter, end: r.position}
		if h.end.Bytes == sampleBytes { // the row may continue after the sample
			break
		}
		// Look one row ahead: a space belongs to the delimiter only if the first record has it too.
		next, err = r.next()
		h.skipSpace = h.spaced && !h.tight && !next.tight && len(options.Columns) == 0 // written like "a, b, c"
		if rows = append(rows, h); options.HeaderLine > 0 || len(options.Columns) > 0 {
			break
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return rows, err
}

// chooseHeader picks the CSV header among candidate rows: the first that names the key column, or has a cell for each
// of the given column names. If a nearby row could be the header as well, its line is set as the rival, and the caller
// reports the ambiguity.
func chooseHeader(rows []header, config *Config) (header, bool) {
	fits := func(h header) bool {
		if n := len(config.CSV.Columns); n > 0 {
			return h.err == nil && (len(h.cells) >= n || config.CSV.Delimiter != "")
		}
		return h.err == nil && len(keyColumns(h.cells, config.Key)) > 0
	}
	first := slices.IndexFunc(rows, fits)
	if first < 0 {
		return header{}, false
	}
	afterBlank := func(i int) bool { return rows[i].line > rows[i-1].end.Lines+1 }
	h := rows[first]
	// Directly below a row of the same width, this may be a record that happens to contain the key's name.
	for i := first; i > 0 && !afterBlank(i) && rows[i-1].filled >= h.filled; i-- {
		h.rival = rows[i-1].line
	}
	// Above a wider or a separate table, this may be a title such as "Sorted by,id".
	for i := first + 1; i < len(rows) && h.rival == 0; i++ {
		if fits(rows[i]) && !slices.Equal(rows[i].cells, h.cells) && (rows[i].filled > h.filled || afterBlank(i)) {
			h.rival = rows[i].line
		}
	}
	// The same holds if the wider table calls its key column otherwise.
	if next := first + 1; h.rival == 0 && next < len(rows) && afterBlank(next) && rows[next].filled > h.filled {
		h.rival = rows[next].line
	}
	return h, true
}

// keyColumns returns the indexes of the CSV column names that match key, ignoring surrounding spaces. Exact matches
// win; without any, case is ignored.
func keyColumns(names []string, key string) []int {
	var exact, folded []int
	key = strings.TrimSpace(key)
	for i, name := range names {
		if name = strings.TrimSpace(name); name == key {
			exact = append(exact, i)
		} else if strings.EqualFold(name, key) {
			folded = append(folded, i)
		}
	}
	if len(exact) > 0 {
		return exact
	}
	return folded
}

// explainNoHeader returns the error for a CSV input in which no row qualifies as the header. It describes what is wrong
// with the widest row, which is the most likely header, and names the flags that help. unreadable is the parse error
// that ended the sample, if any.
func explainNoHeader(rows []header, unreadable error, config *Config) error {
	if len(rows) == 0 {
		return cmp.Or(unreadable, fmt.Errorf("no CSV header in the first %d bytes: check the file and --header-line",
			sampleBytes))
	}
	h := slices.MaxFunc(rows, func(a, b header) int { return cmp.Compare(a.filled, b.filled) })
	cells := strings.Join(h.cells, string(h.delimiter))
	if err := cmp.Or(checkEncoding([]byte(cells), config), h.err); err != nil {
		return &LineError{Line: h.line, Err: err}
	}
	if n := len(config.CSV.Columns); n > 0 {
		return fmt.Errorf("line %d has %d cells, but --columns names %d: correct it, or pass --delimiter",
			h.line, len(h.cells), n)
	}
	return fmt.Errorf("no CSV header has a column %q (line %d is %.200q): correct --key, pass --delimiter or "+
		"--header-line, or use --columns if the file has no header", config.Key, h.line, cells)
}
