package jsonpath_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/datatype/json/document"
	"github.com/katakv/katakv/internal/store/datatype/json/jsonpath"
)

const sample = `{"a":[0,1,2,3],"é \"'":4,"$x":5,"o":[{"n":1,"s":"Ab","v":[1]},{"n":2.0,"s":"b\n","v":null},{"n":3}],"n":2,"v":[1]}`

var cases = [][2]string{
	{`a[1]`, "1"},
	{`["a"].[-1]`, "3"},
	{`$x`, "5"},
	{`$['\u00e9 "\'', "n"]`, "4 2"},
	{`$.a[-9,4,99999999999999999999,2]`, "0 2"},
	{`$.a[1:]`, "1 2 3"},
	{`$.a[:-1:2]`, "0 2"},
	{`$.a[3:1]`, ""},
	{`..n`, "2 1 2.0 3"},
	{`$.o.*.v[*]`, "1"},
	{`$.o[?(@.n == $.n)].n`, "2.0"},
	{`$.o[?@.v].n`, "1 2.0"},
	{`$.o[?(!@.v)].n`, "3"},
	{`$.o[?(@.v != null)].n`, "1 3"},
	{`$.o[?(@.v == $.v)].n`, "1"},
	{`$.o[?(@.s < "b!")].n`, "1 2.0"},
	{`$.o[?(@.s =~ '(?i)^a\\w')].n`, "1"},
	{`$.o[?(@.s =~ '(')].n`, ""},
	{`$.a[?(@==0 || @>=2 && @<2.5e0)]`, "0 2"},
	{`$.a[?((@==0 || @>=2) && @>-0.0)]`, "2 3"},
	{`$.o[?(@.v[?(@<=1)])].n`, "1"},
	{`$.n[?(@>1)]`, ""},
	{`$.a..[?(@>1)]`, "2 3"},
	{`$.o[?(@.* == 2)].n`, "2.0"},
	{`$.o[?(@.* != 2)].n`, "1 3"},
	{`$.a[?(@ == $.o[*].n)]`, "1 2 3"},
}

func matches(text string) ([]string, error) {
	path, err := jsonpath.Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	d := document.Open(collectiontest.New())
	d.Root().Set([]byte(sample))
	var texts []string
	for _, n := range path.Select(d) {
		texts = append(texts, string(n.Text()))
	}
	if d.Err() != nil {
		return nil, d.Err()
	}
	return texts, nil
}

func TestSelect(t *testing.T) {
	for _, c := range cases {
		if got, err := matches(c[0]); err != nil || strings.Join(got, " ") != c[1] {
			t.Errorf("%s: got %s, %v, want %s", c[0], got, err, c[1])
		}
	}
}

func TestInvalidPaths(t *testing.T) {
	for _, path := range []string{
		"", "$.", "$..", "$...a", "$[]", "$[a]", "$[1", "$[-]", "$[1-2]", "$[::0]", "$['a]", `$['\x']`, "$.a b", "$[0]a",
		"$[?]", "$[?(@>)]", "$[?(@=1)]", "$[?(@&&)]", "$[?(a)]", "$.\xff", "$.a\x00",
	} {
		if got, err := matches(path); err == nil {
			t.Errorf("%q: got %s", path, got)
		}
	}
}

// checkPath requires that a path selects only values of the document, and the same as its JSONPath form.
func checkPath(t *testing.T, text string) {
	got, err := matches(text)
	if err != nil {
		return
	}
	for _, match := range got {
		if match == "" || !strings.Contains(sample, match) {
			t.Fatalf("%q: got %q", text, match)
		}
	}
	path, _ := jsonpath.Parse([]byte(text))
	if again, err := matches(path.String()); err != nil || strings.Join(again, " ") != strings.Join(got, " ") {
		t.Fatalf("%q selects %s, but %q selects %s, %v", text, got, path, again, err)
	}
}

func FuzzPath(f *testing.F) {
	for _, c := range cases {
		f.Add(c[0])
	}
	f.Fuzz(checkPath)
}

func TestMutatedPaths(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 100_000 {
		text, donor := cases[r.IntN(len(cases))][0], cases[r.IntN(len(cases))][0]
		at, from := r.IntN(len(text)+1), r.IntN(len(donor))
		checkPath(t, text[:at]+donor[from:min(from+r.IntN(8), len(donor))]+text[min(at+r.IntN(4), len(text)):])
	}
}
