package bulkload

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// CSV overrides what is detected about CSV and TSV. If any field is set, the input is never read as JSON.
type CSV struct {
	// Delimiter is one ASCII character.
	Delimiter string `json:"delimiter,omitempty"`
	// HeaderLine is the number of the header's line, from 1.
	HeaderLine int64 `json:"headerLine,omitempty"`
	// Columns replaces the names in HeaderLine. Without HeaderLine, it means that the input has no header.
	Columns []string `json:"columns,omitempty"`
	// NoQuotes makes quotes ordinary text.
	NoQuotes bool `json:"noQuotes,omitempty"`
	// PadRows completes short rows with empty cells. It changes no valid row, so it may be added when resuming.
	PadRows bool `json:"-"`
	// SkipTotals skips the rows that get a [NoteTotal]. It may also be added when resuming.
	SkipTotals bool `json:"-"`
}

// sameLayout reports whether both options split an input into the same cells with the same names.
func (c CSV) sameLayout(other CSV) bool {
	return c.Delimiter == other.Delimiter && c.HeaderLine == other.HeaderLine && c.NoQuotes == other.NoQuotes &&
		slices.Equal(c.Columns, other.Columns)
}

// csvSource is the [source] of a CSV input.
type csvSource struct {
	config   *Config
	addNote  func(Note)
	header   header
	columns  []column
	key      int // index of the key column
	minCells int // a row must reach the last named column

	rows rowReader
	// position stays before the header until a row is read, so that a load that wrote nothing leaves no progress file.
	position Position
}

type column struct {
	name    string
	unnamed bool // the name is generated, and blank cells are omitted
}

// newCSVSource returns the record source for a CSV input with the detected header h. It names the columns, from
// --columns or the header, and requires unique names and exactly one key column. It then skips to the first record, or
// to the position at which an earlier load stopped.
func newCSVSource(in *bufio.Reader, h header, config *Config, addNote func(Note)) (*csvSource, error) {
	s := &csvSource{config: config, addNote: addNote, header: h, position: config.From, rows: rowReader{
		in: in, delimiter: h.delimiter, noQuotes: config.CSV.NoQuotes, skipSpace: h.skipSpace,
		position: cmp.Or(config.From, h.end),
	}}
	names := config.CSV.Columns
	if len(names) == 0 {
		names = h.cells
	}
	if err := checkEncoding([]byte(strings.Join(names, ",")), config); err != nil {
		return nil, fmt.Errorf("read the header: %w", err)
	}
	numbers := map[string]int{}
	for i, name := range names {
		c := column{name: strings.TrimSpace(name), unnamed: isBlank(name)}
		if c.unnamed {
			c.name = "column" + strconv.Itoa(i+1)
		} else {
			s.minCells = i + 1
		}
		if other, taken := numbers[c.name]; taken {
			return nil, fmt.Errorf("columns %d and %d are both named %q: rename one, or replace the header with "+
				"--header-line and --columns", other, i+1, c.name)
		}
		s.columns, numbers[c.name] = append(s.columns, c), i+1
	}
	keys := keyColumns(names, config.Key)
	if len(keys) != 1 {
		return nil, fmt.Errorf("%d columns match %q: set --key to one of %q", len(keys), config.Key, names)
	}
	s.key = keys[0]
	if h.line > 0 {
		addNote(Note{NoteHeader, h.line, fmt.Sprintf("header %.100q", strings.Join(h.cells, string(h.delimiter)))})
	}
	return s, skipTo(in, s.rows.position)
}

func (s *csvSource) at() Position { return s.position }

// next reads one CSV row, and returns it as a record. It returns false, and adds a note for the user, for a repeat of
// the header and, with SkipTotals, for a spreadsheet's row of totals. An invalid row gives a [badRecord], which
// --skip-bad can skip.
func (s *csvSource) next() (record, bool, error) {
	next, err := s.rows.next()
	if err != nil {
		return record{}, false, err
	}
	s.position = s.rows.position
	sameName := func(a, b string) bool { return strings.TrimSpace(a) == strings.TrimSpace(b) }
	if next.filled > 1 && slices.EqualFunc(next.cells, s.header.cells, sameName) {
		s.addNote(Note{NoteHeader, next.line, "skipped: it repeats the header"}) // as in concatenated files
		return record{}, false, nil
	}
	total := totalIn(next.cells, s.key)
	if total != "" && s.config.CSV.SkipTotals {
		s.addNote(Note{NoteTotal, next.line, fmt.Sprintf("skipped: %q marks a row of totals", total)})
		return record{}, false, nil
	}
	r, err := s.parse(next)
	if err != nil {
		return record{}, false, badRecord{&LineError{Line: next.line, Err: err}}
	}
	if total != "" {
		s.addNote(Note{NoteTotal, next.line, fmt.Sprintf("%q looks like a row of totals, but is loaded as key %.100q: "+
			"if it is not a record, delete the key and pass --skip-totals", total, r.key)})
	}
	return r, true, nil
}

// parse validates a CSV row and converts it into a record: the key column gives the key, and the cells become hash
// fields or a JSON object. Blank cells beyond the last column, and in unnamed columns, are ignored. A row that ends
// before the last named column is an error unless PadRows is set.
func (s *csvSource) parse(next row) (record, error) {
	cells, width := next.cells, len(s.columns)
	switch err := cmp.Or(checkEncoding([]byte(strings.Join(cells, ",")), s.config), next.err); {
	case err != nil:
		return record{}, err
	case len(cells) > width && !isBlank(strings.Join(cells[width:], "")):
		return record{}, fmt.Errorf("the row has %d cells instead of %d: quote cells that contain %q, or pass "+
			"--delimiter or --skip-bad", len(cells), width, s.header.delimiter)
	case len(cells) < s.minCells && !s.config.CSV.PadRows:
		return record{}, fmt.Errorf("the row has only %d of %d cells: pass --pad-rows if the rest are empty, or "+
			"--skip-bad if it is not a record", len(cells), s.minCells)
	}
	cells = append(cells, make([]string, max(width-len(cells), 0))...)
	if isBlank(cells[s.key]) {
		return record{}, fmt.Errorf("the key column %q is empty: fill it in, or pass --skip-bad", s.columns[s.key].name)
	}
	r := record{line: next.line, key: []byte(s.config.Prefix + cells[s.key]), fields: make([]field, 0, width)}
	for i, c := range s.columns {
		if !c.unnamed || !isBlank(cells[i]) {
			r.fields = append(r.fields, field{c.name, cells[i]})
		}
	}
	if !s.config.Hash {
		r.value, r.fields = jsonObject(r.fields), nil
	}
	return r, checkKey(r.key)
}

// jsonObject encodes the cells of a CSV row as a JSON object of strings. It keeps the column order, which marshaling a
// map would lose. fields must not be empty.
func jsonObject(fields []field) []byte {
	size := len("{")
	for _, f := range fields {
		size += len(f.name) + len(f.value) + len(`"":"",`)
	}
	out := append(make([]byte, 0, size), '{')
	for _, f := range fields {
		out = append(appendJSONString(out, f.name), ':')
		out = append(appendJSONString(out, f.value), ',')
	}
	out[len(out)-1] = '}'
	return out
}

// appendJSONString appends text, which is UTF-8, in quotes. It escapes what encoding/json does, except HTML. That
// package is slow, and needed only for the line and paragraph separators of Unicode, which jsontext leaves unescaped.
func appendJSONString(out []byte, text string) []byte {
	hasSeparator := strings.Contains(text, "\u2028") || strings.Contains(text, "\u2029")
	if !hasSeparator {
		out, _ = jsontext.AppendQuote(out, text) // fails only for invalid UTF-8
		return out
	}
	buffer := bytes.NewBuffer(out)
	encoder := json.NewEncoder(buffer)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(text) // encoding a string into memory cannot fail
	return bytes.TrimSuffix(buffer.Bytes(), []byte("\n"))
}
