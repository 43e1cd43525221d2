package bulkload

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"
	"unicode/utf8"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// record is a key with its value.
type record struct {
	line  int64 // number of its first line, from 1
	key   []byte
	value []byte
	// fields replaces value if the record is stored as a hash.
	fields   []field
	document bool // value is stored as a JSON document
	// expires is when the key expires; nil means never.
	expires *time.Time
}

// asDocument gives the record the text that JSON.GET will return. An invalid document must be refused here: in the
// transaction that writes it, DEL would take effect although JSON.SET fails.
func (r record) asDocument() (record, bool, error) {
	text, err := value.Compact(r.value)
	if err != nil {
		return r, false, badRecord{&LineError{Line: r.line, Err: fmt.Errorf("not a valid JSON document: %w", err)}}
	}
	r.value, r.document = text, true
	return r, true, nil
}

// lineReader is a [stream] with a record on each line.
type lineReader struct {
	in       *bufio.Reader
	position Position // after the last line
}

func (r *lineReader) at() Position { return r.position }

// next returns the next line without its end ("\n" or "\r\n"), and its number. The last line may have no end. The
// length is checked as the line grows, so that an input without line breaks cannot exhaust memory.
func (r *lineReader) next() ([]byte, int64, error) {
	var line []byte
	for {
		chunk, err := r.in.ReadSlice('\n')
		line = append(line, chunk...)
		if err := checkLength(line); err != nil {
			return nil, 0, &LineError{Line: r.position.Lines + 1, Err: err}
		}
		if errors.Is(err, bufio.ErrBufferFull) {
			continue
		}
		if err != nil && (!errors.Is(err, io.EOF) || len(line) == 0) {
			return nil, 0, err
		}
		break
	}
	r.position.Bytes += int64(len(line))
	r.position.Lines++
	line = bytes.TrimSuffix(line, []byte("\n"))
	return bytes.TrimSuffix(line, []byte("\r")), r.position.Lines, nil
}

// parseRecord parses a line that holds a JSON object. The record's key is prefix plus the object's member named field,
// which must be a non-empty string or a number. The value is the line itself, which the record keeps.
func parseRecord(line []byte, field, prefix string) (record, error) {
	var object map[string]json.RawMessage
	if err := json.Unmarshal(line, &object); err != nil {
		start, _ := utf8.DecodeRune(bytes.TrimLeft(line, " \t"))
		switch {
		case bytes.Contains(line, []byte("}\r")):
			err = errors.New("its lines end with CR alone: convert them first, with tr '\\r' '\\n'")
		case start != '{':
			err = fmt.Errorf("it begins with %q; if the input is CSV, pass --delimiter", start)
		}
		return record{}, fmt.Errorf("not a JSON object: %w", err)
	}
	raw, ok := object[field]
	if !ok {
		return record{}, fmt.Errorf("no field %q", field)
	}
	key := []byte(prefix)
	switch {
	case raw[0] == '"':
		var text string
		if err := json.Unmarshal(raw, &text); err != nil {
			return record{}, fmt.Errorf("field %q: %w", field, err)
		}
		if text == "" {
			return record{}, fmt.Errorf("field %q is empty", field)
		}
		key = append(key, text...)
	case raw[0] == '-' || raw[0] >= '0' && raw[0] <= '9':
		key = append(key, raw...)
	default:
		return record{}, fmt.Errorf("field %q is neither text nor a number", field)
	}
	return record{key: key, value: line}, checkKey(key)
}

// checkLength returns an error if a text, of which more may follow, is already longer than any record. A line of a
// listing (GET /v1/kv) has a higher limit, because it holds its key and value with JSON escapes.
func checkLength(text []byte) error {
	limit := MaxLineBytes
	if bytes.HasPrefix(text, []byte(`{"key`)) { // the beginning of a listing's lines
		limit = maxListedBytes
	}
	if len(text) > limit {
		return fmt.Errorf("longer than %d bytes", limit)
	}
	return nil
}

func checkKey(key []byte) error {
	if len(key) > katakv.MaxKeyBytes {
		return fmt.Errorf("the key has %d bytes, more than %d", len(key), katakv.MaxKeyBytes)
	}
	return nil
}
