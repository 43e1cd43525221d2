package load

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf8"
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

// parse returns the record of a text, or false if the text has none, like a blank line.
func (p *parser) parse(text []byte, line int64) (record, bool, error) {
	text = bytes.TrimPrefix(text, byteOrderMark) // files that were joined have more than one
	if len(bytes.TrimSpace(text)) == 0 {
		return record{}, false, nil
	}
	p.line = line
	if !utf8.Valid(text) {
		return record{}, false, notUTF8(text)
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

// parseText parses a text in the format that the input has.
func (p *parser) parseText(text []byte) (record, bool, error) {
	if !p.isListing {
		r, err := parseRecord(text, p.config.Key, p.config.Prefix)
		return r, err == nil, err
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
	if l.Type != nil {
		return record{}, false, errCollection(l)
	}
	r := record{
		key:   append([]byte(p.config.Prefix), textOrBytes(l.Key, l.KeyBase64)...),
		value: textOrBytes(l.Value, l.ValueBase64), expires: l.Expires,
	}
	return r, true, checkKey(r.key)
}

// finish returns an error if the input was cut off. Only a listing shows that, by its last line.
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

// notUTF8 returns an error that names the first invalid byte.
func notUTF8(text []byte) error {
	at := 0
	for {
		char, size := utf8.DecodeRune(text[at:])
		if char == utf8.RuneError && size == 1 {
			break
		}
		at += size
	}
	return fmt.Errorf("not UTF-8: byte %d of the record is 0x%02x; convert the file first: iconv -f WINDOWS-1252 -t "+
		"UTF-8, or from whatever encoding it has", at+1, text[at])
}
