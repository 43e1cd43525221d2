package searchindex

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
)

// reply parses words into nested arrays. Single quotes are removed.
func reply(text string) client.Value {
	open := []client.Value{{Kind: client.KindArray}}
	for word := range strings.FieldsSeq(text) {
		v := client.Value{Kind: client.KindBulk, Bytes: []byte(strings.Trim(word, "'"))}
		switch word {
		case "[":
			open = append(open, client.Value{Kind: client.KindArray})
			continue
		case "]":
			v, open = open[len(open)-1], open[:len(open)-1]
		}
		open[len(open)-1].Elems = append(open[len(open)-1].Elems, v)
	}
	return open[0]
}

func TestParseInfo(t *testing.T) {
	for _, c := range []struct{ name, info, want, problem string }{{
		name: "Redis 8",
		info: `index_options [ NOFREQS ] index_definition [ key_type JSON prefixes [ a: b: ] filter @n>0
			default_language german default_score 0.5 indexes_all false ] attributes [
			[ identifier $.t attribute SORTABLE type TEXT WEIGHT 2 SORTABLE UNF NOSTEM ]
			[ identifier $.g attribute g type TAG SEPARATOR '' CASESENSITIVE INDEXMISSING ]
			[ identifier $.v attribute v type VECTOR algorithm HNSW data_type FLOAT32 dim 4 distance_metric L2 M 8
			ef_construction 90 ] ] num_docs 7 stopwords_list [ ]`,
		want: `[ON JSON PREFIX 2 a: b: FILTER @n>0 LANGUAGE german SCORE 0.5 NOFREQS STOPWORDS 0 SCHEMA
			$.t AS SORTABLE TEXT WEIGHT 2 NOSTEM SORTABLE UNF $.g AS g TAG CASESENSITIVE INDEXMISSING
			$.v AS v VECTOR HNSW 10 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2 M 8 EF_CONSTRUCTION 90] []`,
	}, {
		name: "valkey-search",
		info: `index_definition [ key_type HASH prefixes [ ] default_score 1 ] attributes [
			[ identifier t attribute t type TEXT WITH_SUFFIX_TRIE 0 NO_STEM 1 ]
			[ identifier g attribute g type TAG SEPARATOR ; CASESENSITIVE 0 size 1 ]
			[ identifier h attribute h type TAG SEPARATOR , CASESENSITIVE size 0 ]
			[ identifier v attribute v type VECTOR index [ capacity 9 dimensions 4 distance_metric IP size 0
			data_type FLOAT32 algorithm [ name HNSW m 8 ef_construction 90 ef_runtime 20 ] ] ] ]
			punctuation ,. stop_words [ the a ] min_stem_size 4 language english`,
		want: `[ON HASH LANGUAGE english SCORE 1 STOPWORDS 2 a the SCHEMA t TEXT NOSTEM g TAG SEPARATOR ;
			h TAG SEPARATOR , CASESENSITIVE
			v VECTOR HNSW 12 TYPE FLOAT32 DIM 4 DISTANCE_METRIC IP M 8 EF_CONSTRUCTION 90 EF_RUNTIME 20] [PUNCTUATION]`,
	}, {
		name: "hidden vector parameters",
		info: "attributes [ [ identifier v attribute v type VECTOR ] ]", want: "[] []", problem: `vector field "v"`,
	}, {
		name: "no attributes",
		info: "fields [ [ t type TEXT ] ]", want: "[] []", problem: "attributes",
	}} {
		ix := parseInfo(reply("index_name i " + c.info))
		if got, want := fmt.Sprint(ix.Args, ix.Lost), strings.Join(strings.Fields(c.want), " "); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", c.name, got, want)
		}
		if err := Check(ix); (err == nil) != (c.problem == "") || !strings.Contains(fmt.Sprint(err), c.problem) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.problem)
		}
	}
}
