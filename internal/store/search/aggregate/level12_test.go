package aggregate_test

import (
	"encoding/hex"
	"testing"

	"github.com/katakv/katakv/internal/store/search/aggregate"
)

// The expected partial results were produced by the release of feature level 12.
func TestLevel12PartialsAreUnchanged(t *testing.T) {
	for _, c := range []struct {
		definition           string
		dialect              int
		content, steps, want string
	}{
		{"SCHEMA n NUMERIC", 1, `n 5`, "LOAD 1 n SORTBY 1 @n", "010103026b3002c028"},
		{"SCHEMA n NUMERIC", 1, `n 5`, "SORTBY 0 GROUPBY 0 REDUCE COUNT 0", "010103026b30"},
		{"SCHEMA n AS m NUMERIC", 1, `n 5`, "LOAD * SORTBY 1 @m", "010103026b3002c028040603016e030135"},
		{"ON JSON SCHEMA $.t[*] AS t TAG", 2, `{"t":["a","b"]}`, "LOAD 1 t APPLY @t AS u", "010103026b30030161030161"},
		{"ON JSON SCHEMA $.t[*] AS t TAG", 3, `{"t":["a","b"]}`, "GROUPBY 1 @t REDUCE TOLIST 1 t", "010103016101030161"},
		{"ON JSON SCHEMA $.t AS t TAG", 3, `{"t":["a","b"]}`, "APPLY @t AS u SORTBY 1 @u", "010103026b3003095b2261222c2262225d03095b2261222c2262225d030b5b5b2261222c2262225d5d"},
	} {
		plan, err := planOf(aggregate.Steps{LegacyColumns: true}, newIndex(t, c.definition), aggregate.Options{Dialect: c.dialect}, c.steps)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := partialOf(plan, documents(c.content)); err != nil || hex.EncodeToString(got) != c.want {
			t.Errorf("%s: got %x, %v; want %s", c.steps, got, err, c.want)
		}
	}
}
