package schema

import (
	"bytes"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/datatype/json/document"
	"github.com/katakv/katakv/internal/store/datatype/json/jsonpath"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

var errCostlyPath = katakv.Errorf(katakv.CodeTooLarge, "a JSON path visits too many values: use a more specific path")

// Field returns a field of a hash.
func (c Content) Field(name string) (value []byte, found bool) {
	for i := 0; i+1 < len(c.Pairs); i += 2 {
		if string(c.Pairs[i]) == name {
			return c.Pairs[i+1], true
		}
	}
	return nil, false
}

func (c Content) document() *document.Document {
	if c.Stored != nil {
		return document.Open(c.Stored)
	}
	return document.OfText(c.JSON)
}

// Loader reads one value from the content of keys, for RETURN and LOAD.
type Loader struct {
	hashField  string
	path       *jsonpath.Path
	allMatches bool
}

// NewLoader returns a loader for a field of the index, any other hash field, or a JSON path that begins with $. As in
// Redis, an invalid path finds nothing.
func (ix *Index) NewLoader(nameOrPath string, dialect int) *Loader {
	l := &Loader{hashField: nameOrPath, allMatches: dialect >= 3}
	if number, ok := ix.Field(nameOrPath); ok {
		l.hashField, l.path = ix.Fields[number].Path, ix.Fields[number].path
	} else if ix.On == JSON && strings.HasPrefix(nameOrPath, "$") {
		l.path, _ = parseJSONPath(nameOrPath)
	}
	return l
}

// Load returns one value of a key for RETURN or LOAD, as clients see it. The result may alias c. For a JSON path,
// dialects 1 and 2 return the first match unless it is null, and later dialects return an array of all matches.
func (l *Loader) Load(c Content) (shown []byte, found bool, err error) {
	if l.path == nil {
		shown, found = c.Field(l.hashField)
		return shown, found, nil
	}
	switch matches, err := l.Select(c); {
	case len(matches) == 0:
		return nil, false, err
	case l.allMatches:
		return slices.Concat([]byte("["), bytes.Join(matches, []byte(",")), []byte("]")), true, nil
	case value.KindOf(matches[0]) == value.Null:
		return nil, false, nil
	default:
		return display(matches[0]), true, nil
	}
}

// Select returns the canonical text of each value that the loader's path matches in a JSON document, and nothing for a
// hash. It fails if the path visits too many values.
func (l *Loader) Select(c Content) (matches [][]byte, err error) {
	if l.path == nil || len(c.JSON) == 0 && c.Stored == nil {
		return nil, nil
	}
	json := c.document()
	for _, match := range l.path.Select(json) {
		matches = append(matches, match.Text())
	}
	if json.Err() != nil {
		return nil, errCostlyPath
	}
	return matches, nil
}

// display returns a JSON value as Redis shows it in search results: a string without quotes, a boolean as 1 or 0, and a
// whole number without ".0".
func display(json []byte) []byte {
	switch {
	case value.KindOf(json) == value.String:
		return value.Unquote(json)
	case string(json) == "true":
		return []byte("1")
	case string(json) == "false":
		return []byte("0")
	}
	return bytes.TrimSuffix(json, []byte(".0"))
}
