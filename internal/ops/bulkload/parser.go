package bulkload

import (
	"bytes"
	"errors"
	"fmt"
)

// ErrNoKey is returned without Config.Key if the input is not a listing.
var ErrNoKey = errors.New("the input is not a listing of GET /v1/kv, so the key field must be specified")

// ErrIncomplete is returned for an input that was cut off between two records. All records before have been processed.
var ErrIncomplete = errors.New("the input is not complete")

// listingKey is a value of Config.Key with which an input may still be a listing: earlier releases needed it to load
// one.
const listingKey = "key"

// parser turns the texts of a stream into records.
type parser struct {
	config      *Config
	formatKnown bool // a record has been parsed, so isListing is final
	isListing   bool
	// line is the number of the last line with text. lastLine is the last line of a listing, unless records followed
	// it.
	line     int64
	lastLine *listingLine
}

// parse converts the text of one JSON value into a record, or returns false if it holds none, like a blank line. Until
// a record has parsed successfully, it also detects whether the input is a listing (the output of GET /v1/kv), which
// needs no key field.
func (p *parser) parse(text []byte, line int64) (record, bool, error) {
	text = bytes.TrimPrefix(text, byteOrderMark) // files that were joined have more than one
	if len(bytes.TrimSpace(text)) == 0 {
		return record{}, false, nil
	}
	p.line = line
	if err := checkEncoding(text, p.config); err != nil {
		return record{}, false, err
	}
	if !p.formatKnown && (p.config.Key == "" || p.config.Key == listingKey) {
		_, err := parseListingLine(text)
		p.isListing = err == nil
	}
	if !p.isListing && p.config.Key == "" {
		return record{}, false, ErrNoKey
	}
	r, found, err := p.parseText(text)
	p.formatKnown = p.formatKnown || err == nil
	r.line = line
	return r, found, err
}

// parseText parses one text in the input's format. An ordinary JSON object takes its key from the configured field, and
// is itself the value. A line of a listing (GET /v1/kv) has its own key, value and expiry. The listing's end marker
// yields no record, and is kept so that finish can detect truncation.
func (p *parser) parseText(text []byte) (record, bool, error) {
	if !p.isListing {
		r, err := parseRecord(text, p.config.Key, p.config.Prefix)
		if err == nil && p.config.Hash {
			r.value = nil
			r.fields, err = hashFields(text)
		}
		return r, err == nil, err
	}
	if p.config.Hash {
		return record{}, false, errListingAsHash
	}
	l, err := parseListingLine(text)
	if err != nil {
		return record{}, false, err
	}
	if l.End != nil {
		p.lastLine = l
		return record{}, false, nil
	}
	p.lastLine = nil
	r := record{key: append([]byte(p.config.Prefix), textOrBytes(l.Key, l.KeyBase64)...), expires: l.Expires}
	switch {
	case l.Type == nil:
		r.value = textOrBytes(l.Value, l.ValueBase64)
	case l.Document == nil:
		return record{}, false, errCollection(l)
	default:
		r.value, r.document = l.Document, true
	}
	return r, true, checkKey(r.key)
}

// finish returns [ErrIncomplete] at the end of a truncated input. Only a listing (the output of GET /v1/kv) can show
// that: its last line must be an end marker without an error.
func (p *parser) finish() error {
	switch {
	case p.config.Key == "" && p.line == 0 && p.config.From.Bytes == 0:
		return fmt.Errorf("%w: it is empty, but a listing always has an end marker", ErrIncomplete)
	case !p.isListing:
		return nil
	case p.lastLine == nil:
		return fmt.Errorf("%w: line %d is the last, but the listing has no end marker: "+
			"it was truncated, and records may be missing", ErrIncomplete, p.line)
	case len(p.lastLine.Error) > 0:
		return fmt.Errorf("%w: the listing ended early, as line %d says (%s): load the rest from %s", ErrIncomplete,
			p.line, p.lastLine.Error, p.lastLine.Next)
	default:
		return nil // a limit of the request may have left records out on purpose
	}
}
