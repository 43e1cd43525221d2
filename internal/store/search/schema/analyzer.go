package schema

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/katakv/katakv/internal/store/datatype/json/document"
	"github.com/katakv/katakv/internal/store/datatype/json/jsonpath"
	"github.com/katakv/katakv/internal/store/geo"
	"github.com/katakv/katakv/internal/store/search/text"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	// valueGap is the distance between the positions of two texts in one field, as in Redis. No phrase spans it.
	valueGap = 100
	// maxRetainedBytes is the size of a document above which its buffers are not kept for the next one.
	maxRetainedBytes = 256 << 10
	// valueCopies is how often a value is in memory while it is indexed: in the content, and as a sort key.
	valueCopies = 2
)

// Analyzer extracts the documents of one index. It caches stems and reuses its buffers, so it should be kept.
type Analyzer struct {
	// MaxBytes, unless zero, limits the memory that indexing the words and tags of one document takes.
	MaxBytes int

	index     *Index
	tokenizer text.Tokenizer
	byPath    map[string][]int // the numbers of the fields that index a hash field

	document Document
	size     int      // of the values in document
	inHash   [][]byte // by field number
	arena    []byte   // holds sort keys and converted vectors
}

// NewAnalyzer returns an analyzer, which extracts an index's values from hashes or JSON documents. Its buffers are
// reused between documents. byPath maps each field of a hash to the schema's fields that index it, of which there may
// be several.
func NewAnalyzer(ix *Index) *Analyzer {
	a := &Analyzer{
		index: ix, tokenizer: ix.NewTokenizer(), byPath: map[string][]int{},
		document: Document{Values: make([]Value, len(ix.Fields))}, inHash: make([][]byte, len(ix.Fields)),
	}
	for i := range ix.Fields {
		a.byPath[ix.Fields[i].Path] = append(a.byPath[ix.Fields[i].Path], i)
	}
	return a
}

// NewTokenizer returns a tokenizer for the texts of the index. The caller sets its language.
func (ix *Index) NewTokenizer() text.Tokenizer {
	return text.Tokenizer{Rules: ix.TextRules, Stopwords: ix.Stopwords}
}

// Analyze extracts from a hash or JSON value what the index stores for each field: tokens, tags, numbers, points,
// vectors and sort keys. The key must have the index's key type. The document aliases key and c, and only its strings
// stay valid after the next call. An error is an indexing failure: the whole key is not indexed.
func (a *Analyzer) Analyze(key []byte, c Content) (*Document, error) {
	a.Reset()
	a.document.Key = key
	var json *document.Document
	if a.index.On == JSON {
		json = c.document()
	}
	for i := 0; i+1 < len(c.Pairs); i += 2 {
		for _, field := range a.byPath[string(c.Pairs[i])] {
			a.inHash[field], a.document.Values[field].Present = c.Pairs[i+1], true
		}
	}
	a.applyOverrides(c, json)
	for i := range a.index.Fields {
		f, v := &a.index.Fields[i], &a.document.Values[i]
		var err error
		if json != nil {
			err = a.addMatches(f, v, f.path.Select(json))
		} else if v.Present {
			err = a.add(f, v, a.inHash[i])
		}
		if a.tokenizer.Exceeded() {
			return nil, failuref("Too many words or tags for the memory of this node in field `%s`: "+
				"split the document, or give the node more memory and write it again", f.Name)
		}
		// An invalid value does no harm in a field that is neither indexed nor sortable.
		if err != nil && (!f.NoIndex || f.Sortable) {
			return nil, fmt.Errorf("%w in field `%s`", err, f.Name)
		}
		slices.Sort(v.Tags)
		v.Tags = slices.Compact(v.Tags)
	}
	if json != nil && json.Err() != nil {
		return nil, errCostlyPath
	}
	return &a.document, nil
}

// Reset prepares the analyzer for the next document. It reuses the buffers of the previous one, unless that was so
// large that keeping them would waste memory.
func (a *Analyzer) Reset() {
	values := a.document.Values
	if a.size > maxRetainedBytes {
		clear(values)
		a.arena, a.tokenizer = nil, a.index.NewTokenizer()
	}
	for i := range values {
		v := &values[i]
		v.Present, v.SortKey, v.Tokens, v.Tags = false, SortKey{}, v.Tokens[:0], v.Tags[:0]
		v.Numbers, v.Points, v.Vectors = v.Numbers[:0], v.Points[:0], v.Vectors[:0]
	}
	a.document = Document{Score: float32(a.index.Score), Values: values}
	a.tokenizer.Language, a.tokenizer.Position = a.index.Language, 0
	a.tokenizer.Bytes, a.tokenizer.MaxBytes = 0, a.MaxBytes
	a.size, a.arena = 0, a.arena[:0]
	clear(a.inHash)
}

// IsAttribute reports whether a field of a hash is the LANGUAGE_FIELD or SCORE_FIELD. As in Redis, replies with the
// whole hash leave those out.
func (ix *Index) IsAttribute(name []byte) bool {
	return len(name) > 0 && (string(name) == ix.LanguageField || string(name) == ix.ScoreField)
}

// firstValue returns the value of a LANGUAGE_FIELD or SCORE_FIELD, or nil: the field name of a hash if json is nil, or
// else the first match of path in json.
func (c Content) firstValue(name string, path *jsonpath.Path, json *document.Document) (found []byte) {
	if json == nil {
		found, _ = c.Field(name)
	} else if matches := path.Select(json); len(matches) > 0 {
		found = display(matches[0].Text())
	}
	return found
}

// LanguageOf returns the language of a document.
func (ix *Index) LanguageOf(c Content) text.Language {
	if ix.On == JSON && ix.LanguageField != "" {
		return ix.languageOf(c, c.document())
	}
	return ix.languageOf(c, nil)
}

// languageOf returns the language in which a document is stemmed: the one in its LANGUAGE_FIELD if that is valid, or
// else the index's default. json is nil for a hash.
func (ix *Index) languageOf(c Content, json *document.Document) text.Language {
	if ix.LanguageField != "" {
		name := c.firstValue(ix.LanguageField, ix.languagePath, json)
		if language, err := text.ParseLanguage(string(name)); err == nil {
			return language
		}
	}
	return ix.Language
}

// applyOverrides sets the current document's language and score from its LANGUAGE_FIELD and SCORE_FIELD. As in Redis,
// an invalid value leaves the index's default.
func (a *Analyzer) applyOverrides(c Content, json *document.Document) {
	ix := a.index
	a.tokenizer.Language = ix.languageOf(c, json)
	if ix.ScoreField != "" {
		score, ok := syntax.ParseDouble(c.firstValue(ix.ScoreField, ix.scorePath, json))
		if ok && math.Abs(score) <= math.MaxFloat32 {
			a.document.Score = float32(score)
		}
	}
}

// add parses one raw value of field f according to the field's type, and appends the result to v. raw has the form that
// the value has in a hash. An error means that the value is invalid for the type. A NOINDEX field gets only a sort key.
func (a *Analyzer) add(f *Field, v *Value, raw []byte) error {
	a.size += len(raw) + 1
	a.tokenizer.Bytes += valueCopies * len(raw)
	key := SortKey{Valid: true, Text: raw}
	switch {
	case f.Type == Vector:
		if want := f.Vector.DeclaredBytes(); len(raw) != want {
			return failuref("Could not add vector with blob size %d (expected size %d)", len(raw), want)
		}
		if start := len(a.arena); f.Vector.Narrow != 0 {
			a.arena = f.Vector.AppendWidened(a.arena, raw)
			raw = slices.Clip(a.arena[start:])
		}
		v.Vectors = append(v.Vectors, raw)
		return nil
	case f.Type == Numeric:
		number, ok := parseNumber(raw)
		if !ok {
			return failuref("Invalid numeric value: '%s'", syntax.Printable(raw))
		}
		if key = (SortKey{Valid: true, Number: number}); !f.NoIndex {
			v.Numbers = append(v.Numbers, number)
		}
	case f.NoIndex:
	case f.Type == Geo:
		point, ok := parsePoint(raw)
		if !ok {
			return failuref("Invalid geo string: '%s'", syntax.Printable(raw))
		}
		v.Points = append(v.Points, point)
	case f.Type == Tag:
		a.addTags(f, v, raw)
	default:
		a.addText(f, v, raw)
	}
	// A JSON path can select several values, and the first one is the sort key. Vectors have none.
	if !v.SortKey.Valid {
		if start := len(a.arena); f.Sortable && !f.Unnormalized {
			a.arena = a.index.TextRules.AppendSortKey(a.arena, raw)
			key.Text = slices.Clip(a.arena[start:])
		}
		v.SortKey = key
	}
	return nil
}

// addText tokenizes one value of a TEXT field into v.Tokens, and adds its words, times the field's weight, to the
// document's length for scoring. Several values of one field are separated by a gap in positions, so that no phrase
// spans them. With INDEXEMPTY, an empty value gets an empty token.
func (a *Analyzer) addText(f *Field, v *Value, raw []byte) {
	t := &a.tokenizer
	if len(v.Tokens) > 0 && t.Position < math.MaxInt32 { // Gaps must not make positions overflow.
		t.Position += valueGap - 1
	}
	if len(raw) == 0 && f.IndexEmpty {
		t.Position++
		v.Tokens = append(v.Tokens, text.Token{Position: t.Position})
	}
	start := t.Position
	v.Tokens = t.Append(v.Tokens, raw, !f.NoStem, f.Phonetic != "")
	length := uint64(a.document.Length) + uint64(t.Position-start)*uint64(f.Frequency())
	a.document.Length = uint32(min(length, math.MaxUint32))
}

// addTags adds the tags in one value of a TAG field to v.Tags, unless they take too much memory.
func (a *Analyzer) addTags(f *Field, v *Value, raw []byte) {
	count := 1
	if f.Separator != "" {
		count += bytes.Count(raw, []byte(f.Separator))
	}
	a.tokenizer.Bytes += count * text.TermBytes
	if !a.tokenizer.Exceeded() {
		v.Tags = f.appendTags(v.Tags, raw, a.index.TextRules)
	}
}

// appendTags splits the value of a TAG field at the field's separator, trims the parts, and appends them to tags.
// Without a separator, the whole value is one tag, untrimmed. Tags are lower-cased unless the field is CASESENSITIVE,
// and empty ones are kept only with INDEXEMPTY.
func (f *Field) appendTags(tags []string, raw []byte, rules text.Rules) []string {
	for more := true; more; {
		tag := raw
		if more = f.Separator != ""; more {
			tag, raw, more = bytes.Cut(raw, []byte(f.Separator))
			tag = bytes.Trim(tag, text.Space)
		}
		if !f.CaseSensitive {
			tag = rules.AppendLower(make([]byte, 0, 64), tag)
		}
		if len(tag) > 0 || f.IndexEmpty {
			tags = append(tags, text.Shorten(string(tag)))
		}
	}
	return tags
}

func parseNumber(raw []byte) (float64, bool) {
	if n, ok := syntax.ParseInt(raw); ok { // This is several times faster.
		return float64(n), true
	}
	return syntax.ParseDouble(raw)
}

// parsePoint parses a longitude and a latitude, separated by a comma or a space.
func parsePoint(raw []byte) (Point, bool) {
	x, y, found := bytes.Cut(raw, []byte(","))
	if !found {
		x, y, _ = bytes.Cut(raw, []byte(" "))
	}
	longitude, okX := syntax.ParseDouble(bytes.TrimSpace(x))
	latitude, okY := syntax.ParseDouble(bytes.TrimSpace(y))
	point := Point{Longitude: longitude, Latitude: latitude}
	return point, okX && okY && geo.Position(point).Valid()
}

// failure is the reason why a key is not indexed. FT.INFO shows it, so it begins with Redis's words.
type failure string

func (f failure) Error() string { return string(f) }

func failuref(format string, args ...any) error { return failure(fmt.Sprintf(format, args...)) }
