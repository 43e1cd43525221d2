package operation

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/test/harness"
)

// mixedSearches are queries whose partial results pass between nodes, and their replies.
var mixedSearches = map[string]string{
	"FT.SEARCH numbers @n:[28,+inf] SORTBY n RETURN 1 n":                         "(2 number:28 (n 28) number:29 (n 29))",
	"FT.SEARCH numbers word7 NOCONTENT":                                          "(1 number:7)",
	"FT.AGGREGATE numbers * LOAD 1 @n SORTBY 2 @n DESC MAX 2":                    "(30 (n 29) (n 28))",
	"FT.AGGREGATE numbers @n:[3,4] LOAD 1 @n APPLY @n*2 AS double SORTBY 1 @n":   "(2 (n 3 double 6) (n 4 double 8))",
	"FT.AGGREGATE numbers * GROUPBY 1 @odd REDUCE SUM 1 @n AS sum SORTBY 1 @odd": "(2 (odd 0 sum 210) (odd 1 sum 225))",
	"FT.TAGVALS numbers odd":                                                     "(0 1)",
}

// indexNumbers creates the index of mixedSearches, with documents in all shards.
func indexNumbers(t *testing.T, conn *client.Conn) {
	t.Helper()
	harness.Do(t, conn, arguments("FT.CREATE numbers PREFIX 1 number: SCHEMA n NUMERIC odd TAG text TEXT")...)
	for n := range 30 {
		harness.Do(t, conn, "HSET", fmt.Sprint("number:", n), "n", n, "odd", n%2, "text", fmt.Sprint("word", n))
	}
}

// wantSearches runs mixedSearches through every node, so that both programs merge the answers of the other.
func (r *release) wantSearches(t *testing.T) {
	t.Helper()
	for _, n := range r.Nodes {
		conn := harness.Dial(t, n.Plain)
		for query, want := range mixedSearches {
			if got := nested(harness.Do(t, conn, arguments(query)...)); got != want {
				t.Errorf("%s through node %d: got %s, want %s", query, n.ID, got, want)
			}
		}
	}
}

func arguments(command string) (args []any) {
	for word := range strings.FieldsSeq(command) {
		args = append(args, word)
	}
	return args
}

// nested formats a reply with its arrays in parentheses.
func nested(v client.Value) string {
	if v.Elems == nil {
		return v.Text()
	}
	texts := make([]string, len(v.Elems))
	for i, element := range v.Elems {
		texts[i] = nested(element)
	}
	return "(" + strings.Join(texts, " ") + ")"
}
