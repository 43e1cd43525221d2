package query_test

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/text"
	"github.com/katakv/katakv/internal/testbed/require"
)

// Applications put their users' words into queries. Punctuation in those must not become a syntax error.
func TestUnicodePunctuationIsValidInAnyOperand(t *testing.T) {
	ix, err := schema.Parse(bytes.Fields([]byte("i TEXT_RULES 2 SCHEMA t TEXT g TAG")))
	if err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(require.Seed(t), 0))
	parts := []string{"…", "“", "’", "\u00a0", "。", "é", "x", "12", "the"}
	forms := []string{"W", "W W", "W | W", "x -W", "~W", "@t:W", "@t:(W|W) W", "W*", "*W", "%W%", `"W W"`, "@g:{W}", "(W)=>{$weight:2}"}
	for range 5000 {
		source := forms[random.IntN(len(forms))]
		for strings.Contains(source, "W") {
			var word strings.Builder
			for range 1 + random.IntN(4) {
				word.WriteString(parts[random.IntN(len(parts))])
			}
			source = strings.Replace(source, "W", word.String(), 1)
		}
		options := query.Options{Dialect: 1 + random.IntN(2), Language: text.English}
		if _, err := query.Parse(source, ix, options); err != nil {
			t.Errorf("%q in dialect %d: %v", source, options.Dialect, err)
		}
	}
}
