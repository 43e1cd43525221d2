package bulkload

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
)

// source reads the records of an input in one format.
type source interface {
	// next returns the next record, or false for text that has none. Reading can continue after a [badRecord]. The
	// input ends with io.EOF or [ErrIncomplete].
	next() (record, bool, error)
	// at returns the position from which another run would read the same records as next.
	at() Position
}

// badRecord marks an error that Config.SkipBad skips.
type badRecord struct{ error }

func (b badRecord) Unwrap() error { return b.error }

// openSource returns the record source for a bulk load, positioned at config.From. It detects JSON or CSV from the
// content, so that it does not depend on the file name. Any CSV option disables the detection of JSON. Without a key
// field the input can only be a listing (GET /v1/kv), which is JSON.
func openSource(text io.Reader, config *Config, addNote func(Note)) (source, error) {
	in := bufio.NewReaderSize(text, sampleBytes)
	detect := config.CSV.sameLayout(CSV{}) && !config.CSV.PadRows && !config.CSV.SkipTotals
	if config.Key == "" || detect && beginsLikeJSON(in) {
		return newJSONSource(in, config, nil)
	}
	sample, err := in.Peek(sampleBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read the input: %w", err)
	}
	if isBlank(string(sample)) && (detect || err != nil) || detect && hasJSONRecord(sample, config.Key) {
		return newJSONSource(in, config, nil)
	}
	h, err := findHeader(sample, config)
	switch {
	case err == nil:
		return newCSVSource(in, h, config, addNote)
	case detect && config.SkipBad: // JSON records may follow any number of bad lines
		return newJSONSource(in, config, err)
	}
	return nil, err
}

// beginsLikeJSON reports whether the first character after white space is "{" or "[", without consuming input. It peeks
// one byte at a time, since more may not have arrived yet on a pipe.
func beginsLikeJSON(in *bufio.Reader) bool {
	for n := 1; ; n++ {
		head, err := in.Peek(n)
		if err != nil {
			return false
		}
		if c := head[n-1]; c > ' ' {
			return c == '{' || c == '['
		}
	}
}

// hasJSONRecord reports whether any line of the sample is a JSON object with the key field, which identifies JSON input
// that begins with other text. JSON inside a CSV cell does not match, because its quotes are doubled.
func hasJSONRecord(sample []byte, key string) bool {
	for line := range bytes.Lines(sample) {
		if line = bytes.TrimLeft(line, " \t\r\ufeff"); !bytes.HasPrefix(line, []byte("{")) {
			continue
		}
		if _, err := parseRecord(line, key, ""); err == nil {
			return true
		}
	}
	return false
}

// skipTo discards the input before a position.
func skipTo(in io.Reader, to Position) error {
	if n, err := io.CopyN(io.Discard, in, to.Bytes); err != nil {
		return fmt.Errorf("continue at byte %d: the input has only %d: %w", to.Bytes, n, err)
	}
	return nil
}

// jsonSource is the [source] of all JSON formats.
type jsonSource struct {
	stream
	parser parser
	notCSV error // why the input was not read as CSV; reported if it has no JSON record either
}

func newJSONSource(in *bufio.Reader, config *Config, notCSV error) (source, error) {
	s := &jsonSource{stream: newStream(in, config.From), parser: parser{config: config}}
	if config.From.Bytes == 0 {
		s.notCSV = notCSV
	}
	return s, skipTo(in, config.From)
}

func (s *jsonSource) at() Position {
	if s.notCSV != nil { // a run with corrected flags must not resume after the skipped lines
		return Position{}
	}
	return s.stream.at()
}

// next returns the next record of a JSON input, or false for text that has none. An invalid record gives a [badRecord],
// which --skip-bad can skip; errors of the configuration do not. At the end it returns io.EOF, unless the input is
// truncated, or had no JSON record and failed as CSV too.
func (s *jsonSource) next() (record, bool, error) {
	text, line, err := s.stream.next()
	switch {
	case errors.Is(err, io.EOF):
		return record{}, false, cmp.Or(s.notCSV, s.parser.finish(), io.EOF)
	case errors.Is(err, errUnclosed):
		return record{}, false, fmt.Errorf("%w: line %d: %w", ErrIncomplete, line, err)
	case err != nil:
		return record{}, false, fmt.Errorf("read the records: %w", err)
	}
	r, found, err := s.parser.parse(text, line)
	switch {
	case errors.Is(err, ErrNoKey) || errors.Is(err, errListingAsHash):
		return record{}, false, err
	case err != nil:
		return record{}, false, badRecord{&LineError{Line: line, Err: err}}
	case s.parser.formatKnown:
		s.notCSV = nil
	}
	return r, found, nil
}
