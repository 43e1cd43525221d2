package bulkload

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/katakv/katakv"
)

// listingLine is a line of the output of GET /v1/kv. It is either a record, with exactly one form of key and value, or
// the last line, which has End.
type listingLine struct {
	Key       *string `json:"key"`
	KeyBase64 *[]byte `json:"keyBase64"`
	Revision  *string `json:"revision"`
	// Expires is when the key expires; nil means never.
	Expires     *time.Time `json:"expires"`
	Value       *string    `json:"value"`
	ValueBase64 *[]byte    `json:"valueBase64"`
	// Type is set for a collection. Elements is its size; the listing has no value for it, except for a JSON document.
	Type     *string         `json:"type"`
	Elements *int            `json:"elements"`
	Document json.RawMessage `json:"document"`

	End     *bool           `json:"end"`
	Next    string          `json:"next"`
	Level   string          `json:"level"`
	AgeMs   int64           `json:"ageMs"`
	Session string          `json:"session"`
	Error   json.RawMessage `json:"error"`
	// SnapshotLost makes no difference to a load: each key that existed throughout is listed once.
	SnapshotLost bool `json:"snapshotLost"`
}

var errNotListing = errors.New("not a line of a listing, although the input began as one")

// errCollection refuses a collection, because a listing does not contain its elements.
func errCollection(l *listingLine) error {
	return fmt.Errorf("key %.100q holds %d elements of type %s, which a listing leaves out: copy them with 'katakv "+
		"backup' and 'katakv restore'; --skip-bad loads the rest", textOrBytes(l.Key,
		l.KeyBase64), *l.Elements, *l.Type)
}

// parseListingLine parses a line of a listing, the output of GET /v1/kv. A line is the end marker, or has a key, a
// revision, and either a value or a collection's type and size. The check is strict and rejects unknown fields, because
// it also detects the format: no other JSON may pass for a listing.
func parseListingLine(text []byte) (*listingLine, error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	l := &listingLine{}
	if err := decoder.Decode(l); err != nil {
		return nil, fmt.Errorf("%w: %w", errNotListing, err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return nil, errNotListing
	}
	hasKey, hasValue := (l.Key != nil) != (l.KeyBase64 != nil), (l.Value != nil) != (l.ValueBase64 != nil)
	if l.End != nil {
		if l.Key != nil || l.KeyBase64 != nil || l.Value != nil || l.ValueBase64 != nil || l.Revision != nil {
			return nil, errNotListing
		}
		return l, nil
	}
	if !hasKey || hasValue == (l.Type != nil && l.Elements != nil) || l.Revision == nil {
		return nil, errNotListing
	}
	if _, err := katakv.ParseRevision(*l.Revision); err != nil {
		return nil, fmt.Errorf("%w: %w", errNotListing, err)
	}
	return l, nil
}

// textOrBytes returns the text if there is one, or the raw bytes.
func textOrBytes(text *string, raw *[]byte) []byte {
	if text != nil {
		return []byte(*text)
	}
	return *raw
}
