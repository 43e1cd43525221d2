package schema

import (
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/search/text"
)

// Content is the value of a key. One of its fields is set.
type Content struct {
	Pairs [][]byte // a hash: name, value, name, value, ...
	JSON  []byte   // a JSON document in canonical form
	// Stored is a large JSON document, of which only the selected parts are read.
	Stored collection.Store
}

// Bytes returns the size of the names and values, without what is Stored.
func (c Content) Bytes() int {
	size := len(c.JSON)
	for _, text := range c.Pairs {
		size += len(text)
	}
	return size
}

// Document is what an index holds about one key.
type Document struct {
	Key   []byte
	Score float32
	// Length is the number of words, each counted [Field.Frequency] times.
	Length uint32
	// Fingerprint is set by the caller; see [Analyzer.Fingerprint].
	Fingerprint uint64
	// ExpireAt is set by the caller, in Unix milliseconds. Zero means never.
	ExpireAt int64
	Values   []Value // by field number
}

// Value is one field of a document. Only the list for the field's type is used, and none for a NOINDEX field.
type Value struct {
	// Present means that the field exists, even if it is empty or null.
	Present bool
	Tokens  []text.Token // in order of position; with INDEXEMPTY, a term can be empty
	Tags    []string     // sorted and distinct; with INDEXEMPTY, a tag can be empty
	Numbers []float64    // never NaN
	Points  []Point
	Vectors [][]byte // of the field's type and dimension; a JSON path can select several
	// SortKey comes from the first value. All types except VECTOR have one, even without SORTABLE.
	SortKey SortKey
}

// Point is a location, in degrees.
type Point struct{ Longitude, Latitude float64 }

// SortKey is the value by which SORTBY orders a document.
type SortKey struct {
	Valid  bool
	Number float64 // for NUMERIC
	Text   []byte  // for other types; in lower case if the field is SORTABLE without UNF
}
