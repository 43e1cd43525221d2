package schema

import (
	"slices"
	"strconv"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/text"
	"github.com/katakv/katakv/internal/store/search/vector"
)

// Args returns the arguments of FT.CREATE from which [Parse] restores the index. They spell out the defaults.
func (ix *Index) Args() [][]byte {
	words := ix.words()
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
	}
	return args
}

// words returns the definition as canonical arguments of FT.CREATE, with the defaults spelled out. Definitions are
// stored, sent to other nodes and compared in this form.
func (ix *Index) words() []string {
	w := appendList([]string{ix.Name, "ON", ix.On.String()}, "PREFIX", ix.Prefixes)
	w = appendOptions(w, "FILTER", ix.Filter, "LANGUAGE", string(ix.Language), "LANGUAGE_FIELD", ix.LanguageField,
		"SCORE", formatFloat(ix.Score), "SCORE_FIELD", ix.ScoreField)
	if ix.Stopwords != nil {
		w = appendList(w, "STOPWORDS", ix.Stopwords)
	}
	// The first version is implied, so that releases without TEXT_RULES can still read the definition.
	if ix.TextRules > text.ASCIIRules {
		w = append(w, "TEXT_RULES", strconv.Itoa(int(ix.TextRules)))
	}
	w = append(appendFlags(w, ix.flags()), "SCHEMA")
	for i := range ix.Fields {
		f := &ix.Fields[i]
		w = append(w, f.Path, "AS", f.Name, f.Type.String())
		switch s := f.Vector; f.Type {
		case Text:
			w = appendOptions(w, "WEIGHT", formatFloat(f.Weight), "PHONETIC", f.Phonetic)
		case Tag:
			w = appendOptions(w, "SEPARATOR", f.Separator)
		case Vector:
			list := []string{
				"TYPE", s.Declared().String(), "DIM", strconv.Itoa(s.Dim), "DISTANCE_METRIC", s.Metric.String(),
			}
			if s.Algorithm == vector.HNSW {
				list = append(list, "M", strconv.Itoa(s.M), "EF_CONSTRUCTION", strconv.Itoa(s.EFConstruction),
					"EF_RUNTIME", strconv.Itoa(s.EFRuntime), "EPSILON", formatFloat(s.Epsilon))
			}
			w = appendList(w, s.Algorithm.String(), list)
		}
		w = appendFlags(w, f.flags())
	}
	return w
}

func formatFloat(f float64) string { return strconv.FormatFloat(f, 'g', -1, 64) }

func appendList(words []string, name string, list []string) []string {
	return append(append(words, name, strconv.Itoa(len(list))), list...)
}

// appendOptions appends options to a list of arguments. pairs alternates names and values. An option with an empty
// value is omitted.
func appendOptions(words []string, pairs ...string) []string {
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			words = append(words, pair...)
		}
	}
	return words
}

// appendFlags appends the names of the valueless options that are set, such as NOSTEM, for FT.CREATE or FT.INFO.
func appendFlags(words []string, flags []flag) []string {
	for _, f := range flags {
		if *f.set {
			words = append(words, f.name)
		}
	}
	return words
}

// Info has the values of index_options, index_definition, attributes and stopwords_list in FT.INFO. Clients read them
// by position.
type Info struct{ Options, Definition, Attributes, Stopwords command.Reply }

// Info returns the parts of the FT.INFO reply that describe the definition, in Redis's layout. As in Redis, the default
// language, English, is omitted. Fields have two forms: RESP2 appends their flags to a flat array, and RESP3 lists them
// under "flags" in a map.
func (ix *Index) Info() Info {
	definition := append(bulks("key_type", ix.On.String(), "prefixes"), array(bulks(ix.Prefixes...)))
	language := string(ix.Language)
	if ix.Language == text.English {
		language = ""
	}
	optional := appendOptions(nil, "filter", ix.Filter, "default_language", language,
		"language_field", ix.LanguageField)
	definition = slices.Concat(definition, bulks(optional...), pair("default_score", command.DoubleReply(ix.Score)),
		bulks(appendOptions(nil, "score_field", ix.ScoreField)...))

	var resp2, resp3 []command.Reply
	for i := range ix.Fields {
		pairs, flags := ix.Fields[i].info(), bulks(ix.Fields[i].infoFlags()...)
		resp2 = append(resp2, array(slices.Concat(pairs, flags)))
		pairs = append(pairs, pair("flags", array(flags))...)
		resp3 = append(resp3, command.Reply{Kind: command.ReplyMap, Array: pairs})
	}
	return Info{
		Options:    array(bulks(appendFlags(nil, ix.flags())...)),
		Definition: command.Reply{Kind: command.ReplyMap, Array: definition},
		Attributes: command.ProtocolReply(array(resp2), array(resp3)),
		Stopwords:  array(bulks(ix.Stopwords...)),
	}
}

// DefinitionReply returns the fields of FT.INFO that follow from the definition alone, in version 2 or 3 of RESP.
// Scripts get this reply, because they cannot wait for the counts of all shards.
func (ix *Index) DefinitionReply(protocol int) command.Reply {
	info, name := ix.Info(), command.StatusReply
	pairs := []command.Reply{
		name("index_name"), command.BulkReply([]byte(ix.Name)),
		name("index_options"), info.Options,
		name("index_definition"), info.Definition,
		name("attributes"), *info.Attributes.In(protocol),
	}
	if ix.Stopwords != nil {
		pairs = append(pairs, name("stopwords_list"), info.Stopwords)
	}
	pairs = append(pairs, name("text_rules"), command.IntReply(int64(ix.TextRules)))
	return command.Reply{Kind: command.ReplyMap, Array: pairs}
}

// infoFlagOrder is that of Redis's FT.INFO, which differs from the order that its FT.CREATE accepts.
var infoFlagOrder = []string{
	"CASESENSITIVE", "SORTABLE", "UNF", "NOSTEM", "NOINDEX", "WITHSUFFIXTRIE", "INDEXEMPTY", "INDEXMISSING",
}

func (f *Field) infoFlags() []string {
	names := appendFlags(nil, f.flags())
	slices.SortFunc(names, func(a, b string) int {
		return slices.Index(infoFlagOrder, a) - slices.Index(infoFlagOrder, b)
	})
	return names
}

// info returns the names and values that describe a field in FT.INFO, without its flags. Redis omits PHONETIC,
// ef_runtime and epsilon. They are included here if they differ from their defaults, so that an export loses nothing.
func (f *Field) info() []command.Reply {
	pairs := bulks("identifier", f.Path, "attribute", f.Name, "type", f.Type.String())
	integer := func(name string, n int) []command.Reply { return pair(name, command.IntReply(int64(n))) }
	switch s := f.Vector; f.Type {
	case Text:
		return slices.Concat(pairs, pair("WEIGHT", command.DoubleReply(f.Weight)),
			bulks(appendOptions(nil, "PHONETIC", f.Phonetic)...))
	case Tag:
		return append(pairs, bulks("SEPARATOR", f.Separator)...)
	case Vector:
		pairs = slices.Concat(pairs, bulks("algorithm", s.Algorithm.String(), "data_type", s.Declared().String()),
			integer("dim", s.Dim), bulks("distance_metric", s.Metric.String()))
		if s.Algorithm != vector.HNSW {
			break
		}
		pairs = slices.Concat(pairs, integer("M", s.M), integer("ef_construction", s.EFConstruction))
		if s.EFRuntime != vector.DefaultEFRuntime {
			pairs = append(pairs, integer("ef_runtime", s.EFRuntime)...)
		}
		if s.Epsilon != vector.DefaultEpsilon {
			pairs = append(pairs, pair("epsilon", command.DoubleReply(s.Epsilon))...)
		}
	}
	return pairs
}

func bulks(words ...string) []command.Reply {
	replies := make([]command.Reply, len(words))
	for i, word := range words {
		replies[i] = command.BulkReply([]byte(word))
	}
	return replies
}

func pair(name string, value command.Reply) []command.Reply { return append(bulks(name), value) }

func array(elements []command.Reply) command.Reply {
	return command.Reply{Kind: command.ReplyArray, Array: elements}
}
