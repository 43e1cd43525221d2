package highlight_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/search/highlight"
	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/text"
)

func format(t *testing.T, source, value string, f highlight.Format, goOn bool) (string, error) {
	t.Helper()
	ix, err := schema.Parse(bytes.Fields([]byte("i TEXT_RULES 2 SCHEMA t TEXT PHONETIC dm:en u TEXT g TAG")))
	if err != nil {
		t.Fatal(err)
	}
	q, err := query.Parse(source, ix, query.Options{Dialect: 2, Language: text.English})
	if err != nil {
		t.Fatal(err)
	}
	got, err := highlight.New(ix, q.Root, func() bool { return goOn }).Format(0, text.English, []byte(value), f)
	return string(got), err
}

var brackets = &highlight.Tags{Open: "[", Close: "]"}

func TestMatchingWordsAreTagged(t *testing.T) {
	for _, c := range []struct{ query, want string }{
		{"river", "The “[Rivers]”,  a [river]’s end\n"},
		{`"the blue river"`, "the [blue] [river]"},
		{"riv* | *ake", "[riverside] driver [lake]"},
		{"%rivar% -lake", "[river] lake rovers"},
		{"jon", "[John] met Mary"},
		{`wi\-fi`, `[Wi\-Fi] wi-fi`},
		{"@u:river @g:{riv*} ~(lake)=>{$weight:2}", "river [lake]"},
		{"th*", "the [thing]"},
		{"*", " nothing "},
		{"river", ""},
	} {
		value := strings.NewReplacer("[", "", "]", "").Replace(c.want)
		if got, err := format(t, c.query, value, highlight.Format{Tags: brackets}, true); got != c.want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", c.query, got, err, c.want)
		}
	}
}

func TestSummaries(t *testing.T) {
	const value = "1 2 3 red 4 5 6 7 8 9 10 11 12 red,\n blue 13 14 15 16 17 18 19 20 21 red 22."
	for _, c := range []struct {
		query            string
		fragments, words int
		want             string
	}{
		{"red|blue", 3, 2, "3 [red] 4|12 [red], [blue] 13|21 [red] 22|"},
		{"red|blue", 1, 4, "11 12 [red], [blue] 13 14|"},
		{"red|blue", 2, 0, "[red]|[red], [blue]|"},
		{"red", 2, 16, "1 2 3 [red] 4 5 6 7 8 9 10 11|12 [red], blue 13 14 15 16 17 18 19|"},
		{"green", 2, 2, "1 2 3 red"},
		{"green", 3, 20, strings.Replace(value, "\n", "", 1)},
	} {
		f := highlight.Format{Tags: brackets, Summary: &highlight.Summary{Fragments: c.fragments, Words: c.words, Separator: "|"}}
		if got, err := format(t, c.query+"=>{$phonetic:false}", value, f, true); got != c.want || err != nil {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}

func TestWorkAndSizeAreBounded(t *testing.T) {
	value := strings.Repeat("river ", 2000)
	if _, err := format(t, "river", value, highlight.Format{Tags: brackets}, false); !errors.Is(err, highlight.ErrStopped) {
		t.Errorf("got %v after the timeout", err)
	}
	long := highlight.Format{Tags: &highlight.Tags{Open: strings.Repeat("<", 1<<20)}}
	if _, err := format(t, "river", value, long, true); err == nil || !strings.Contains(err.Error(), "use shorter tags") {
		t.Errorf("got %v for 2 GB of tags", err)
	}
}
