package schema

import (
	"slices"

	"github.com/katakv/katakv/internal/store/datatype/json/jsonpath"
	"github.com/katakv/katakv/internal/store/search/text"
	"github.com/katakv/katakv/internal/store/search/vector"
)

// KeyType is the type of the keys that an index covers.
type KeyType uint8

// The key types.
const (
	Hash KeyType = iota
	JSON
)

// String returns the name in FT.CREATE.
func (t KeyType) String() string { return [...]string{"HASH", "JSON"}[t] }

// Type is the type of a field.
type Type uint8

// The field types.
const (
	Text Type = iota
	Tag
	Numeric
	Geo
	Vector
)

// String returns the name in FT.CREATE.
func (t Type) String() string { return [...]string{"TEXT", "TAG", "NUMERIC", "GEO", "VECTOR"}[t] }

// Index is the definition of an index. Use [Parse] to create one.
type Index struct {
	// ID is unique for each creation and alteration. The catalog sets it and Database; [Index.Args] has neither.
	ID       uint64
	Database int

	Name     string
	On       KeyType
	Prefixes []string // at least one; the empty prefix covers all keys
	Filter   string   // an expression that documents must satisfy, if not empty

	Language      text.Language
	LanguageField string
	Score         float64
	ScoreField    string
	Stopwords     text.Stopwords
	TextRules     text.Rules

	NoOffsets     bool // only reported
	NoFields      bool // only reported
	NoFrequencies bool // scores count each term of a document once
	NoHighlight   bool // only reported
	MaxTextFields bool // only reported

	Fields []Field // a field's position is its number

	languagePath, scorePath *jsonpath.Path
}

// Field is one attribute of an index.
type Field struct {
	Path string // a hash field or a JSON path
	Name string // the name in queries
	Type Type

	Sortable     bool
	Unnormalized bool // UNF; as in Redis, SORTABLE implies it for JSON, NUMERIC and CASESENSITIVE
	NoIndex      bool
	IndexEmpty   bool
	IndexMissing bool
	SuffixTrie   bool // only reported

	Weight   float64 // for TEXT
	NoStem   bool
	Phonetic string // the matcher, such as "dm:en"

	Separator     string // for TAG: one byte, or none
	CaseSensitive bool

	Vector vector.Spec

	path *jsonpath.Path
}

// Frequency returns what one word in a TEXT field adds to the frequency of its term. Redis rounds the weight down.
func (f *Field) Frequency() uint32 { return uint32(max(1, f.Weight)) }

// Field returns the number of the field with a name.
func (ix *Index) Field(name string) (number int, ok bool) {
	for i := range ix.Fields {
		if ix.Fields[i].Name == name {
			return i, true
		}
	}
	return 0, false
}

// Extends reports whether FT.ALTER could have made the index from an earlier one.
func (ix *Index) Extends(earlier *Index) bool {
	words, before := ix.words(), earlier.words()
	return ix.Database == earlier.Database && len(words) >= len(before) && slices.Equal(words[:len(before)], before)
}

// Covers reports whether a key, as clients name it, has one of the prefixes.
func (ix *Index) Covers(key []byte) bool {
	return slices.ContainsFunc(ix.Prefixes, func(prefix string) bool {
		return len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix
	})
}
