package searchindex

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
)

// textRules is an option that only KataKV has. It is the first of a definition's arguments, if it is present.
const textRules = "TEXT_RULES"

// valkeyPunctuation is the default of valkey-search's PUNCTUATION.
const valkeyPunctuation = `,.<>{}[]"':;!@#$%^&*()-+=~/\|?`

// fieldFlags are in the order that Redis requires.
var fieldFlags = []string{
	"NOSTEM", "CASESENSITIVE", "WITHSUFFIXTRIE", "INDEXEMPTY", "INDEXMISSING", "SORTABLE", "UNF", "NOINDEX",
}

// spellings maps names in FT.INFO to those in FT.CREATE.
var spellings = map[string]string{
	"KEY_TYPE": "ON", "DEFAULT_LANGUAGE": "LANGUAGE", "DEFAULT_SCORE": "SCORE",
	"NO_STEM": "NOSTEM", "WITH_SUFFIX_TRIE": "WITHSUFFIXTRIE", "DIMENSIONS": "DIM", "NAME": "ALGORITHM",
}

// properties are those of an index or a field, by their names in FT.CREATE. A flag that is set has the value "1".
type properties map[string]string

// add parses a list from FT.INFO, which mixes name-value pairs with flags, into p. RediSearch lists a flag by its name
// alone, whereas valkey-search follows it with 0 or 1. valkey-search also nests the parameters of vectors, which are
// flattened here.
func (p properties) add(list []client.Value) {
	for len(list) > 0 {
		name := strings.ToUpper(list[0].Text())
		name, list = cmp.Or(spellings[name], name), list[1:]
		if len(list) == 0 || slices.Contains(fieldFlags, name) && list[0].Text() != "0" && list[0].Text() != "1" {
			p[name] = "1"
			continue
		}
		if p[name] = list[0].Text(); name == "INDEX" || name == "ALGORITHM" {
			p.add(list[0].Elems)
		}
		list = list[1:]
	}
}

// options returns the names that have a value, each with its value.
func (p properties) options(names ...string) (args []string) {
	for _, name := range names {
		if p[name] != "" {
			args = append(args, name, p[name])
		}
	}
	return args
}

// parseInfo reconstructs the FT.CREATE arguments of a search index from a RESP2 reply to FT.INFO of RediSearch,
// valkey-search or KataKV. Options that cannot be recreated are listed in Lost. If the reply lacks essential parts,
// Unreadable says so.
func parseInfo(info client.Value) rdb.SearchIndex {
	ix := rdb.SearchIndex{Name: remote.Field(info, "index_name").Text()}
	definition, attributes := remote.Field(info, "index_definition"), remote.Field(info, "attributes")
	if attributes.IsNull() {
		ix.Unreadable = "FT.INFO does not show its attributes: run FT.CREATE"
		return ix
	}
	p := properties{"LANGUAGE": remote.Field(info, "language").Text()}
	p.add(definition.Elems)
	args := p.options("ON")
	// Only KataKV reports pending_merges. Its earlier releases report no text_rules, and have version 1.
	if !remote.Field(info, "pending_merges").IsNull() {
		args = append([]string{textRules, cmp.Or(remote.Field(info, "text_rules").Text(), "1")}, args...)
	}
	if prefixes := texts(remote.Field(definition, "prefixes")); len(prefixes) > 0 {
		args = append(args, rdb.Counted("PREFIX", prefixes)...)
	}
	args = append(args, p.options("FILTER", "LANGUAGE", "LANGUAGE_FIELD", "SCORE", "SCORE_FIELD")...)
	args = append(args, texts(remote.Field(info, "index_options"))...)
	for _, name := range []string{"stopwords_list", "stop_words"} {
		if words := remote.Field(info, name); !words.IsNull() {
			args = append(args, rdb.Counted("STOPWORDS", slices.Sorted(slices.Values(texts(words))))...)
		}
	}
	if field := p["PAYLOAD_FIELD"]; field != "" {
		ix.Lost = append(ix.Lost, "PAYLOAD_FIELD "+field)
	}
	if marks := remote.Field(info, "punctuation"); !marks.IsNull() && marks.Text() != valkeyPunctuation {
		ix.Lost = append(ix.Lost, "PUNCTUATION")
	}
	if size := remote.Field(info, "min_stem_size"); !size.IsNull() && size.Text() != "4" { // 4 is the default
		ix.Lost = append(ix.Lost, "MINSTEMSIZE")
	}
	args = append(args, "SCHEMA")
	for _, attribute := range attributes.Elems {
		field := properties{}
		if field.add(attribute.Elems); field["TYPE"] == "VECTOR" && field["DIM"] == "" {
			ix.Unreadable = fmt.Sprintf("FT.INFO does not show the parameters of vector field %.60q: run FT.CREATE",
				field["ATTRIBUTE"])
			return ix
		}
		args = append(args, field.fieldArgs()...)
	}
	ix.Args = args
	return ix
}

// fieldArgs returns the arguments that declare one field in the SCHEMA of FT.CREATE, from the field's properties in
// FT.INFO.
func (p properties) fieldArgs() []string {
	args := []string{p["IDENTIFIER"]}
	if p["ATTRIBUTE"] != p["IDENTIFIER"] {
		args = append(args, "AS", p["ATTRIBUTE"])
	}
	args = append(append(args, p["TYPE"]), p.options("WEIGHT", "PHONETIC", "SEPARATOR")...)
	if p["TYPE"] == "VECTOR" {
		parameters := p.options("DIM", "DISTANCE_METRIC", "M", "EF_CONSTRUCTION", "EF_RUNTIME", "EPSILON")
		args = append(args, rdb.Counted(p["ALGORITHM"], append([]string{"TYPE", p["DATA_TYPE"]}, parameters...))...)
	}
	for _, flag := range fieldFlags {
		if p[flag] == "1" {
			args = append(args, flag)
		}
	}
	return args
}
