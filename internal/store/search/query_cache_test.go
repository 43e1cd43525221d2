package search_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/schema"
)

func TestQueryCacheChangesNoAnswer(t *testing.T) {
	view := oneShard([]int{1, 2, 3, 4, 5, 6, 7, 8, 9}).views[0]
	cached := view
	cached.Queries = new(search.QueryCache)
	stopwords := must(schema.Parse(words("i;STOPWORDS;1;word;SCHEMA;n;NUMERIC;t;TEXT")))
	for i := range 200 { // more commands than the cache has slots
		line := fmt.Sprintf("ft.search;i;word | @n:[$low 7];FILTER;n;0;%d;PARAMS;2;low;%d;DIALECT;2", i%10, i/10)
		for _, ix := range []*schema.Index{index, index, stopwords} {
			local := view
			local.Origin = must(search.Parse(words(line), ix, 1, always))
			message, _ := local.Origin.Next()
			want, got := must(search.Answer(message, ix, view, always)), must(search.Answer(message, ix, cached, always))
			if !bytes.Equal(got, want) {
				t.Fatalf("%s: got %q, want %q", line, got, want)
			}
			if got := must(search.Answer(message, ix, local, always)); !bytes.Equal(got, want) {
				t.Fatalf("%s on the client's node: got %q, want %q", line, got, want)
			}
			clear(message) // its buffer may be reused
		}
	}
}

func TestQueryCacheSavesParsing(t *testing.T) {
	view := oneShard([]int{1}).views[0]
	message, _ := must(search.Parse(words("ft.search;i;rivers walking northern"), index, 1, always)).Next()
	answer := func() { must(search.Answer(message, index, view, always)) }
	without := testing.AllocsPerRun(5, answer)
	view.Queries = new(search.QueryCache)
	if with := testing.AllocsPerRun(5, answer); with >= without {
		t.Errorf("got %v allocations with the cache, and %v without", with, without)
	}
}
