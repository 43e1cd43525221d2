package schema

import (
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/datatype/json/jsonpath"
	"github.com/katakv/katakv/internal/store/search/expression"
	"github.com/katakv/katakv/internal/store/search/text"
	"github.com/katakv/katakv/internal/store/search/vector"
)

const (
	// MaxFields is Redis's limit on the fields of an index.
	MaxFields = 1024
	// MaxBytes limits a definition, which every node holds. It allows MaxFields fields with long paths.
	MaxBytes = 256 << 10
	// MaxWeight keeps weighted term frequencies far from overflow.
	MaxWeight = 1e6
)

var (
	fieldTypes  = []Type{Text, Tag, Numeric, Geo, Vector}
	vectorTypes = []vector.Type{
		vector.Float32, vector.Float64, vector.Float16, vector.BFloat16, vector.Int8, vector.Uint8,
	}
	phoneticMatchers = []string{"dm:en", "dm:es", "dm:fr", "dm:pt"}
)

// Parse parses the arguments of FT.CREATE, beginning with the name of the index. It keeps no reference to them. Without
// TEXT_RULES, the index has the first version, as stored definitions of earlier releases do.
func Parse(args [][]byte) (*Index, error) { return parse(args, text.ASCIIRules) }

// ParseNew is [Parse] for a new index. Its default is the latest text rules.
func ParseNew(args [][]byte) (*Index, error) { return parse(args, text.UnicodeRules) }

// parse parses the arguments of FT.CREATE: the name, the options up to SCHEMA, and then the fields. rules is the
// version of the text rules to use without TEXT_RULES. Stop words and JSON paths are processed after all options,
// because they depend on TEXT_RULES and ON, which may come later.
func parse(args [][]byte, rules text.Rules) (*Index, error) {
	a := &arguments{rest: args}
	ix := &Index{Name: a.next("FT.CREATE"), Language: text.English, Score: 1, TextRules: rules}
	for a.err == nil && !a.accept("SCHEMA") {
		ix.parseOption(a)
	}
	if ix.Stopwords != nil {
		ix.Stopwords = text.NewStopwords(ix.TextRules, ix.Stopwords)
	}
	if len(ix.Prefixes) == 0 {
		ix.Prefixes = []string{""}
	}
	if ix.Filter != "" {
		a.fail(expression.Check(ix.Filter))
	}
	if ix.LanguageField != "" {
		ix.languagePath = ix.parsePath(a, ix.LanguageField, "LANGUAGE_FIELD")
	}
	if ix.ScoreField != "" {
		ix.scorePath = ix.parsePath(a, ix.ScoreField, "SCORE_FIELD")
	}
	return ix.addFields(a)
}

// Alter returns a copy of the index with more fields. args are those of FT.ALTER after the name of the index.
func (ix *Index) Alter(args [][]byte) (*Index, error) {
	a := &arguments{rest: args}
	switch {
	case a.is(0, "SKIPINITIALSCAN"):
		a.unsupported("SKIPINITIALSCAN", coversAll)
	case !a.accept("SCHEMA"):
		a.invalid("ALTER must be followed by SCHEMA")
	case !a.accept("ADD"):
		a.invalid("Unknown action passed to ALTER SCHEMA")
	}
	altered := *ix
	altered.Fields = slices.Clone(ix.Fields)
	return altered.addFields(a)
}

const coversAll = "an index always covers existing keys; use PREFIX or FILTER to exclude some"

// parseOption consumes one option of FT.CREATE before SCHEMA, and stores it in ix. For compatibility, it accepts and
// ignores options that have no effect on results. It rejects unsupported ones that would have, and names an
// alternative. Errors are recorded in a.
func (ix *Index) parseOption(a *arguments) {
	switch {
	case len(a.rest) == 0:
		a.invalid("No schema found")
	case a.acceptFlag(ix.flags()):
	case a.accept("ON"):
		ix.On = choose(a, "ON", Hash, JSON)
	case a.accept("PREFIX"):
		ix.Prefixes = a.list("PREFIX")
	case a.accept("FILTER"):
		ix.Filter = a.next("FILTER")
	case a.accept("LANGUAGE"):
		var err error
		if ix.Language, err = text.ParseLanguage(a.next("LANGUAGE")); errors.Is(err, text.ErrNoSuchLanguage) {
			a.invalid("Invalid language")
		}
		a.fail(err)
	case a.accept("LANGUAGE_FIELD"):
		ix.LanguageField = a.next("LANGUAGE_FIELD")
	case a.accept("SCORE"):
		ix.Score = a.float("SCORE", 1)
	case a.accept("SCORE_FIELD"):
		ix.ScoreField = a.next("SCORE_FIELD")
	case a.accept("STOPWORDS"):
		ix.Stopwords = append(text.Stopwords{}, a.list("STOPWORDS")...) // their case depends on TEXT_RULES
	case a.accept("NOSTOPWORDS"): // This option and the next are Valkey's.
		ix.Stopwords = text.Stopwords{}
	case a.accept("WITHOFFSETS"):
		ix.NoOffsets = false
	case a.accept("TEXT_RULES"):
		ix.TextRules = text.Rules(a.integer("TEXT_RULES", int(text.ASCIIRules), int(text.UnicodeRules)))
	case a.accept("INDEXALL"): // It only affects Redis's speed.
		if !a.accept("ENABLE") && !a.accept("DISABLE") {
			a.invalid("Bad arguments for INDEXALL: expected ENABLE or DISABLE")
		}
	case a.accept("ASYNC"), a.accept("NOSCOREIDX"): // Redis keeps accepting these obsolete options.
	case a.is(0, "SKIPINITIALSCAN"):
		a.unsupported("SKIPINITIALSCAN", coversAll)
	case a.is(0, "TEMPORARY"):
		a.unsupported("TEMPORARY", "remove the index with FT.DROPINDEX")
	case a.is(0, "PAYLOAD_FIELD"):
		a.unsupported("PAYLOAD_FIELD", "read the field with RETURN")
	default:
		a.invalid("Unknown argument `%s`", string(a.rest[0]))
	}
}

// parsePath compiles the JSON path of an attribute, and records an error in a if it is invalid. name is for that error.
// It returns nil for an index of hashes, whose paths are plain field names.
func (ix *Index) parsePath(a *arguments, path, name string) *jsonpath.Path {
	if ix.On != JSON {
		return nil
	}
	parsed, err := parseJSONPath(path)
	if err != nil {
		a.invalid("Invalid JSONPath '%s' in attribute '%s' in index '%s'", path, name, ix.Name)
	}
	return parsed
}

// parseJSONPath compiles a JSON path of a search command. It reads "$kind" as "$.kind", whereas the JSON commands treat
// it as a member named "$kind".
func parseJSONPath(path string) (*jsonpath.Path, error) {
	if lacksDot(path) {
		path = "$." + path[1:]
	}
	return jsonpath.Parse([]byte(path))
}

func lacksDot(path string) bool {
	return len(path) > 1 && path[0] == '$' && path[1] != '.' && path[1] != '['
}

// ChangedSinceLevel12 reports whether the release of feature level 12 may have indexed other documents or values for
// this definition, so that an index saved by that release must be rebuilt. In that release, a FILTER failed as a whole
// on a missing property, and paths such as "$kind" had another meaning. The test is conservative.
func (ix *Index) ChangedSinceLevel12() bool {
	paths := []string{ix.LanguageField, ix.ScoreField}
	for i := range ix.Fields {
		paths = append(paths, ix.Fields[i].Path)
	}
	// With a missing property, only a conjunction of comparisons is certain to be false in both releases. So a filter
	// with OR, NOT or case() counts as changed, but != does not. Division by zero has changed too.
	filter := strings.ToLower(strings.ReplaceAll(ix.Filter, "!=", ""))
	return ix.On == JSON && slices.ContainsFunc(paths, lacksDot) ||
		strings.ContainsAny(filter, "|!/") || strings.Contains(filter, "case")
}

// addFields parses all remaining arguments of FT.CREATE or FT.ALTER as fields, appends them to ix, and returns ix or
// the first error of the whole command. It limits the number of fields, and the size of the definition in its stored
// form, which every node holds.
func (ix *Index) addFields(a *arguments) (*Index, error) {
	if len(a.rest) == 0 {
		a.invalid("Fields arguments are missing")
	}
	for len(a.rest) > 0 {
		if ix.Fields = append(ix.Fields, ix.parseField(a)); len(ix.Fields) > MaxFields {
			a.fail(katakv.Errorf(katakv.CodeTooLarge, "Schema is limited to %d fields", MaxFields))
		}
	}
	if a.err != nil {
		return nil, a.err
	}
	size := 0
	for _, word := range ix.words() {
		size += len(word) + 1
	}
	if size > MaxBytes {
		return nil, katakv.Errorf(katakv.CodeTooLarge,
			"index definition of %d bytes is over the limit of %d bytes: use several indexes", size, MaxBytes)
	}
	return ix, nil
}

// parseField parses one field of a schema, `path [AS name] type [options]`, and applies Redis's defaults for its type.
// Errors are recorded in a.
func (ix *Index) parseField(a *arguments) Field {
	f := Field{Path: a.next("SCHEMA")}
	if f.Name = f.Path; a.accept("AS") {
		f.Name = a.next("AS")
	}
	f.path = ix.parsePath(a, f.Path, f.Name)
	isPath := func(option flag) bool { return strings.EqualFold(option.name, f.Path) }
	switch _, exists := ix.Field(f.Name); {
	case exists:
		a.invalid("Duplicate field in schema - %s", f.Name)
	case len(a.rest) == 0:
		a.invalid("Field `%s` does not have a type", f.Name)
	case !a.isType(0) && !a.is(0, "GEOSHAPE"):
		a.invalid("Invalid field type for field `%s`", f.Name)
	// A field such as `SORTABLE AS AS` could not be told from a flag of the previous field when the stored definition
	// is parsed again: see [Field.parseOption].
	case strings.EqualFold(f.Name, "AS") && slices.ContainsFunc(f.flags(), isPath):
		a.invalid("`%s AS %s` is ambiguous: choose another name", f.Path, f.Name)
	}
	switch f.Type = choose(a, "field type", fieldTypes...); {
	case f.Type == Text:
		f.Weight = 1
	case f.Type == Tag && ix.On == Hash:
		f.Separator = ","
	case f.Type == Vector:
		f.Vector = parseVector(a)
	}
	for f.parseOption(a) {
		if f.NoIndex && f.IndexMissing {
			a.invalid("Field `%s` cannot be defined with both `NOINDEX` and `INDEXMISSING`", f.Name)
		}
	}
	f.Unnormalized = f.Unnormalized || f.Sortable && (f.Type == Numeric || f.CaseSensitive || ix.On == JSON)
	return f
}

func (a *arguments) isType(i int) bool {
	return slices.ContainsFunc(fieldTypes, func(t Type) bool { return a.is(i, t.String()) })
}

// parseOption consumes one option of a schema field, and returns false if the next field begins instead. That field may
// be named like an option, such as "weight", so the words after it decide: a field's path is followed by AS or by a
// type.
func (f *Field) parseOption(a *arguments) bool {
	switch {
	// `path AS name type` is a new field even if its path is named like a flag.
	case a.is(1, "AS") && !a.is(2, "AS") && a.isType(3):
		return false
	case a.acceptFlag(f.flags()):
	case a.is(1, "AS") || a.isType(1):
		return false
	case f.Type == Text && a.accept("NOSUFFIXTRIE"): // This option is Valkey's.
		f.SuffixTrie = false
	case f.Type == Text && a.accept("WEIGHT"):
		f.Weight = a.float("WEIGHT", MaxWeight)
	case f.Type == Text && a.accept("PHONETIC"):
		if f.Phonetic = a.next("PHONETIC"); !slices.Contains(phoneticMatchers, f.Phonetic) {
			a.invalid("Bad arguments for PHONETIC: expected one of %s", strings.Join(phoneticMatchers, ", "))
		}
	case f.Type == Tag && a.accept("SEPARATOR"):
		if f.Separator = a.next("SEPARATOR"); len(f.Separator) != 1 {
			a.invalid("Tag separator must be a single character. Got `%s`", f.Separator)
		}
	default:
		return false
	}
	return true
}

// parseVector parses the definition of a VECTOR field: the algorithm, a count of arguments, and pairs of a name and a
// value. TYPE, DIM and DISTANCE_METRIC are required, and HNSW options get Redis's defaults. Errors are recorded in a.
func parseVector(a *arguments) vector.Spec {
	s := vector.Spec{Algorithm: choose(a, "vector algorithm", vector.Flat, vector.HNSW)}
	graph := s.Algorithm == vector.HNSW
	if graph {
		s.M, s.EFConstruction = vector.DefaultM, vector.DefaultEFConstruction
		s.EFRuntime, s.Epsilon = vector.DefaultEFRuntime, vector.DefaultEpsilon
	}
	count := a.integer("vector similarity number of parameters", 0, len(a.rest)-1)
	if count%2 != 0 {
		a.invalid("Bad number of arguments for vector similarity index: expected pairs of a name and a value")
	}
	missing := []string{"TYPE", "DIM", "DISTANCE_METRIC"}
	for ; count > 0 && a.err == nil; count -= 2 {
		name := strings.ToUpper(a.next("VECTOR"))
		missing = slices.DeleteFunc(missing, func(m string) bool { return m == name })
		switch {
		case name == "TYPE":
			// Narrow types, such as FLOAT16 and INT8, are stored as FLOAT32. Narrow keeps the declared type.
			if s.Type, s.Narrow = choose(a, "vector TYPE", vectorTypes...), 0; s.Type > vector.Float64 {
				s.Type, s.Narrow = vector.Float32, s.Type
			}
		case name == "DIM":
			s.Dim = a.integer(name, 1, vector.MaxDim)
		case name == "DISTANCE_METRIC":
			s.Metric = choose(a, name, vector.L2, vector.IP, vector.Cosine)
		case name == "INITIAL_CAP" || name == "BLOCK_SIZE": // They only affect how Redis allocates memory.
			a.integer(name, 0, math.MaxInt)
		case graph && name == "M":
			s.M = a.integer(name, 1, vector.MaxM)
		case graph && name == "EF_CONSTRUCTION":
			s.EFConstruction = a.integer(name, 1, vector.MaxEFConstruction)
		case graph && name == "EF_RUNTIME":
			s.EFRuntime = a.integer(name, 1, math.MaxInt32)
		case graph && name == "EPSILON":
			s.Epsilon = a.float(name, math.MaxFloat64)
		default:
			a.invalid("Bad arguments for algorithm %s: %s", s.Algorithm.String(), name)
		}
	}
	if len(missing) > 0 {
		a.invalid("Missing mandatory parameter: cannot create %s index without specifying %s argument",
			s.Algorithm.String(), missing[0])
	}
	return s
}
