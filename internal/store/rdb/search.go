package rdb

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"strings"
)

// RediSearch saves the definitions of its indexes as auxiliary data. A list begins with its length, and [x] is a 0, or
// a 1 and x:
//
//	data:  when it is loaded, list of indexes
//	index: name, flags, list of fields, key type, list of prefixes, [filter], [language field], [score field],
//	       [payload field], score, language, INDEXALL, stop words and synonyms if flagged, timeout, list of aliases
//	field: name, [path], type, options, sort column, parameters of the type
const (
	searchModule       = "ft_index0"
	valkeySearchModule = "Vk-Search"
)

// The encoding versions of RediSearch, named by what they added.
const (
	searchOldest   = 20
	searchMulti    = 21
	searchGeometry = 23
	searchIndexAll = 24
	searchVamana   = 25
	searchRerank   = 27
	searchNewest   = 27
)

// The flags of an index.
const (
	indexStopwords = 1 << 3
	indexSynonyms  = 1 << 8
	indexTemporary = 1 << 9
	indexInverted  = 0b1010011 // these are set unless their option was given
)

// maxSearchBytes bounds the memory for the definitions in a file. An index takes a few KiB.
const maxSearchBytes = 64 << 20

// Words of FT.CREATE, by bit or by number.
var (
	indexOptions = []string{0: "NOOFFSETS", 1: "NOFIELDS", 4: "NOFREQS", 6: "NOHL", 7: "MAXTEXTFIELDS"}
	fieldOptions = []string{1: "NOSTEM", 3: "PHONETIC dm:en", 6: "WITHSUFFIXTRIE", 8: "INDEXEMPTY", 9: "INDEXMISSING"}
	sortOptions  = []string{0: "SORTABLE", 5: "UNF"}
	lastOptions  = []string{2: "NOINDEX"}
	fieldTypes   = []string{"TEXT", "NUMERIC", "GEO", "TAG", "VECTOR", "GEOSHAPE"}
	algorithms   = []string{"FLAT", "HNSW", "tiered", "SVS-VAMANA"}
	vectorTypes  = []string{"FLOAT32", "FLOAT64", "BFLOAT16", "FLOAT16", "INT8", "UINT8"}
	metrics      = []string{"L2", "IP", "COSINE"}
	languages    = strings.Fields(`english arabic basque catalan chinese danish dutch finnish french german greek hindi
		hungarian italian indonesian irish lithuanian nepali norwegian portuguese romanian russian spanish swedish tamil
		turkish armenian serbian yiddish`)
)

// SearchIndex is the definition of a search index.
type SearchIndex struct {
	Name    string
	Args    []string // of FT.CREATE, after the name
	Aliases []string
	Lost    []string // what the index has besides, such as synonyms
	// Unreadable says why there are no Args. Without a Name, it applies to all indexes.
	Unreadable string
}

// searchDecoder reads the tagged values of RediSearch's module data. After a value of an unexpected kind, it reads no
// more and returns zero values.
type searchDecoder struct {
	d        *decoder
	version  int
	capacity int // the bytes of memory that the definitions may still take
	// broken is set for an unknown layout, and ended once the end mark is read.
	broken, ended bool
}

// searchIndexes reads the index definitions that a search module has saved in an RDB file, so that an import can create
// them. If their encoding is unknown, it skips to the module's end mark and returns one entry that says so. The keys of
// the file are then still readable.
func (d *decoder) searchIndexes(module string, version int) (all []SearchIndex) {
	s := searchDecoder{d: d, version: version, capacity: maxSearchBytes}
	s.broken = module != searchModule || version < searchOldest || version > searchNewest
	// The first value says when Redis loads this data: before or after the keys.
	s.number()
	s.list(func() { all = append(all, s.index()) })
	if s.next(moduleEnd) {
		return all
	}
	if !s.ended {
		d.skipModuleValue()
	}
	return []SearchIndex{{Unreadable: fmt.Sprintf("their encoding in the file (%s %d) is not supported: "+
		"import from the running server, or run FT.CREATE", module, version)}}
}

// index reads the definition of one RediSearch index from an RDB file, and converts it to arguments of FT.CREATE.
// Features that cannot be carried over are named in [SearchIndex.Lost]. The fields come early in the file, but last in
// the arguments.
func (s *searchDecoder) index() SearchIndex {
	ix := SearchIndex{Name: s.text()}
	flags := s.number()
	fields := []string{"SCHEMA"}
	s.list(func() { fields = append(fields, s.field()...) })
	ix.Args = []string{"ON", s.text()}
	ix.Args = append(ix.Args, Counted("PREFIX", s.texts())...)
	for _, option := range []string{"FILTER", "LANGUAGE_FIELD", "SCORE_FIELD"} {
		if s.number() != 0 {
			ix.Args = append(ix.Args, option, s.text())
		}
	}
	if s.number() != 0 {
		ix.Lost = append(ix.Lost, "PAYLOAD_FIELD "+s.text())
	}
	ix.Args = append(ix.Args, "SCORE", s.double(), "LANGUAGE", wordOf(languages, s.number()))
	s.skipIf(s.version >= searchIndexAll) // it changes no results
	if flags&indexStopwords != 0 {
		ix.Args = append(ix.Args, Counted("STOPWORDS", s.texts())...)
	}
	if flags&indexSynonyms != 0 {
		s.list(func() { _, _ = s.text(), s.texts() }) // a term and its groups
		ix.Lost = append(ix.Lost, "synonyms")
	}
	// The timeout is stored for every index, temporary or not.
	if s.number(); flags&indexTemporary != 0 {
		ix.Lost = append(ix.Lost, "TEMPORARY")
	}
	// Redis stores options such as NOOFFSETS as a cleared bit, so those bits are flipped first.
	ix.Args, ix.Aliases = slices.Concat(ix.Args, wordsOf(indexOptions, flags^indexInverted), fields), s.texts()
	return ix
}

// field reads one field of a RediSearch index from an RDB file, and returns its arguments for the SCHEMA of FT.CREATE.
// Values that FT.CREATE does not need are read and dropped.
func (s *searchDecoder) field() []string {
	args := []string{s.text()}
	// If a path follows, the name was its alias.
	if s.number() != 0 {
		args = []string{s.text(), "AS", args[0]}
	}
	// The type is stored as a bit mask.
	kind, options := wordOf(fieldTypes, uint64(bits.TrailingZeros64(s.number()))), s.number()
	s.number() // the sort column
	switch args = append(args, kind); kind {
	case "TEXT":
		s.number() // its id
		args = append(args, "WEIGHT", s.double())
	case "TAG":
		args = append(args, wordsOf([]string{"CASESENSITIVE"}, s.number())...)
		if separator := s.text(); separator != "" {
			args = append(args, "SEPARATOR", separator)
		}
	case "VECTOR":
		args = append(args, s.vector()...)
	case "GEOSHAPE":
		s.skipIf(s.version >= searchGeometry) // the coordinate system
	}
	for _, words := range [][]string{fieldOptions, sortOptions, lastOptions} { // in the order of the syntax
		args = append(args, wordsOf(words, options)...)
	}
	return args
}

// vector reads the parameters of a RediSearch VECTOR field from an RDB file, and returns them as arguments of
// FT.CREATE: the algorithm, a count and the attributes. Which values are stored depends on the encoding version. Those
// that KataKV does not use must still be read, to reach the next field.
func (s *searchDecoder) vector() []string {
	s.number() // the size of a vector
	algorithm := wordOf(algorithms, s.number())
	// A tiered index is a wrapper, and the real algorithm follows.
	if algorithm == "tiered" {
		algorithm, _ = wordOf(algorithms, s.number()), s.number() // and a threshold for background work
	}
	args := []string{
		"TYPE", wordOf(vectorTypes, s.number()), "DIM", s.decimal(), "DISTANCE_METRIC", wordOf(metrics, s.number()),
	}
	s.skipIf(s.version >= searchMulti) // whether the path can match several vectors
	s.skipIf(s.version < searchVamana) // INITIAL_CAP
	switch algorithm {
	case "FLAT":
		s.skipIf(s.version < searchVamana) // BLOCK_SIZE
	case "HNSW":
		args = append(args, "M", s.decimal(), "EF_CONSTRUCTION", s.decimal(), "EF_RUNTIME", s.decimal())
		if s.version >= searchVamana {
			s.double() // EPSILON: range queries are exact here
		}
		s.skipIf(s.version >= searchRerank)
	case "SVS-VAMANA":
		for range 5 { // the compression and the shape of the graph
			s.number()
		}
		s.double()
	}
	return Counted(algorithm, args)
}

// next reads the type tag of the module's next value, and reports whether it is want. Otherwise it marks the decoder as
// broken and skips the value, so that the caller can still skip to the end mark. Each value is charged to s.capacity,
// which bounds the memory that a damaged file can take.
func (s *searchDecoder) next(want uint64) bool {
	const overhead = 16 // of a string in memory
	if s.capacity -= overhead; s.broken || s.d.failed || s.capacity < 0 {
		s.broken = true
		return false
	}
	kind := s.d.integer()
	if s.ended, s.broken = kind == moduleEnd, kind != want; s.broken {
		s.d.skipModuleField(kind)
	}
	return !s.broken
}

// number reads an integer. Redis tags signed ones as unsigned too.
func (s *searchDecoder) number() uint64 {
	if !s.next(moduleUnsigned) {
		return 0
	}
	return s.d.integer()
}

func (s *searchDecoder) decimal() string { return strconv.FormatUint(s.number(), 10) }

func (s *searchDecoder) skipIf(present bool) {
	if present {
		s.number()
	}
}

func (s *searchDecoder) double() string {
	if !s.next(moduleDouble) {
		return ""
	}
	return strconv.FormatFloat(math.Float64frombits(s.d.number(8, binary.LittleEndian)), 'g', -1, 64)
}

// text reads a string of a search index's definition, and removes the NUL terminator with which most are saved. The
// string is charged to s.capacity, the memory left for definitions. If it does not fit, or the next value is no string,
// the decoder is marked as broken and the result is empty.
func (s *searchDecoder) text() string {
	if !s.next(moduleText) {
		return ""
	}
	text := s.d.textUpTo(s.capacity)
	s.capacity, s.broken = s.capacity-len(text), s.d.tooLong
	return strings.TrimSuffix(string(text), "\x00")
}

func (s *searchDecoder) texts() (all []string) {
	s.list(func() { all = append(all, s.text()) })
	return all
}

func (s *searchDecoder) list(take func()) {
	for n := s.number(); n > 0 && !s.broken; n-- {
		take()
	}
}

// wordOf returns the word for the number n. It returns an unknown number in decimal, so that FT.CREATE names it in its
// error.
func wordOf(words []string, n uint64) string {
	if n < uint64(len(words)) {
		return words[n]
	}
	return strconv.FormatUint(n, 10)
}

// wordsOf converts a bit mask of RediSearch options from an RDB file to arguments of FT.CREATE. words[i] has the
// arguments for bit i, separated by spaces.
func wordsOf(words []string, set uint64) (args []string) {
	for bit, word := range words {
		if set>>bit&1 != 0 {
			args = append(args, strings.Fields(word)...)
		}
	}
	return args
}

// Counted returns an option of FT.CREATE, the number of its arguments, and the arguments.
func Counted(option string, args []string) []string {
	return append([]string{option, strconv.Itoa(len(args))}, args...)
}
