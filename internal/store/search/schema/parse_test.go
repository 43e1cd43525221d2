package schema_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/schema"
)

func split(words string) [][]byte { return bytes.Fields([]byte(words)) }

func mustParse(t testing.TB, definition string) *schema.Index {
	t.Helper()
	ix, err := schema.Parse(split("i " + definition))
	if err != nil {
		t.Fatalf("%s: %v", definition, err)
	}
	return ix
}

const flat = " VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"

var definitions = []struct{ in, wantEnd string }{
	{"schema t text", "i ON HASH PREFIX 1  LANGUAGE english SCORE 1 SCHEMA t AS t TEXT WEIGHT 1"},
	{
		"nofreqs on json prefix 2 a: b: filter @n>1 language German language_field $.l score 0.5 score_field $.s " +
			"stopwords 2 Z y schema $.n as n numeric sortable $.t[*] tag",
		"JSON PREFIX 2 a: b: FILTER @n>1 LANGUAGE german LANGUAGE_FIELD $.l SCORE 0.5 SCORE_FIELD $.s " +
			"STOPWORDS 2 y z NOFREQS SCHEMA $.n AS n NUMERIC SORTABLE UNF $.t[*] AS $.t[*] TAG",
	},
	{"STOPWORDS 0 SCHEMA g GEO INDEXMISSING", "STOPWORDS 0 SCHEMA g AS g GEO INDEXMISSING"},
	{
		"SCHEMA f TAG SORTABLE CASESENSITIVE SEPARATOR | f AS g TEXT NOINDEX PHONETIC dm:en WEIGHT 2.5 NOSTEM",
		"f AS f TAG SEPARATOR | CASESENSITIVE SORTABLE UNF f AS g TEXT WEIGHT 2.5 PHONETIC dm:en NOSTEM NOINDEX",
	},
	{"SCHEMA t TEXT SORTABLE weight NUMERIC", "WEIGHT 1 SORTABLE weight AS weight NUMERIC"},
	{"SCHEMA t GEO SORTABLE geo GEO noindex AS n GEO", "SORTABLE geo AS geo GEO noindex AS n GEO"},
	{
		"SCHEMA v VECTOR hnsw 10 dim 3 type float64 distance_metric ip INITIAL_CAP 9 M 8",
		"HNSW 14 TYPE FLOAT64 DIM 3 DISTANCE_METRIC IP M 8 EF_CONSTRUCTION 200 EF_RUNTIME 10 EPSILON 0.01",
	},
}

func TestParse(t *testing.T) {
	for _, c := range definitions {
		if got := string(bytes.Join(mustParse(t, c.in).Args(), []byte(" "))); !strings.HasSuffix(got, c.wantEnd) {
			t.Errorf("%s:\n got %s\nwant ... %s", c.in, got, c.wantEnd)
		}
	}
}

func TestParseErrors(t *testing.T) {
	wide := "SCHEMA"
	for i := range schema.MaxFields + 1 {
		wide += fmt.Sprintf(" f%d TAG", i)
	}
	for _, c := range []struct{ in, want string }{
		{"ON HASH", "No schema found"},
		{"SCHEMA", "Fields arguments are missing"},
		{"WHAT SCHEMA t TEXT", "Unknown argument `WHAT`"},
		{"PREFIX 9 a SCHEMA t TEXT", "Bad arguments for PREFIX"},
		{"LANGUAGE elvish SCHEMA t TEXT", "Invalid language"},
		{"LANGUAGE chinese SCHEMA t TEXT", "LANGUAGE chinese is not supported"},
		{"TEMPORARY 5 SCHEMA t TEXT", "TEMPORARY is not supported"},
		{"SKIPINITIALSCAN SCHEMA t TEXT", "SKIPINITIALSCAN is not supported"},
		{"FILTER @a+ SCHEMA t TEXT", "Syntax error"},
		{"SCHEMA t", "Field `t` does not have a type"},
		{"SCHEMA t BLOB", "Invalid field type for field `t`"},
		{"SCHEMA t GEOSHAPE", "GEOSHAPE is not supported"},
		{"SCHEMA t TEXT t TAG", "Duplicate field in schema - t"},
		{"SCHEMA t TAG SEPARATOR ab", "single character"},
		{"SCHEMA t TAG NOINDEX INDEXMISSING", "both"},
		{"ON JSON SCHEMA $.[ TAG", "Invalid JSONPath"},
		{"SCHEMA v VECTOR SVS-VAMANA 0", "SVS-VAMANA is not supported"},
		{"SCHEMA v VECTOR FLAT 2 TYPE INT32", "INT32 is not supported"},
		{"SCHEMA v VECTOR FLAT 2 TYPE FLOAT32", "without specifying DIM"},
		{"SCHEMA v VECTOR FLAT 2 M 4", "Bad arguments for algorithm FLAT: M"},
		{wide, "limited to 1024 fields"},
		{"SCHEMA " + strings.Repeat("x", schema.MaxBytes) + " TAG", "over the limit"},
	} {
		if _, err := schema.Parse(split("i " + c.in)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.60s: got %v, want %s", c.in, err, c.want)
		}
	}
}

func TestAlter(t *testing.T) {
	ix := mustParse(t, "PREFIX 2 a: b: SCHEMA t TEXT")
	altered, err := ix.Alter(split("SCHEMA ADD sortable TAG"))
	if err != nil || len(ix.Fields) != 1 || len(altered.Fields) != 2 {
		t.Fatalf("got %v, %v", altered, err)
	}
	checkRoundTrip(t, altered)
	if !altered.Covers([]byte("b:1")) || altered.Covers([]byte("b")) {
		t.Error("the prefixes do not hold")
	}
	if _, err := ix.Alter(split("SCHEMA ADD t TAG")); err == nil {
		t.Error("a duplicate field was added")
	}
}

func render(r *command.Reply, protocol int) string {
	switch r = r.In(protocol); r.Kind {
	case command.ReplyInt:
		return fmt.Sprint(r.Int)
	case command.ReplyArray, command.ReplyMap:
		var elements []string
		for i := range r.Array {
			elements = append(elements, render(&r.Array[i], protocol))
		}
		return fmt.Sprint(elements)
	}
	return string(r.Bulk)
}

func TestInfo(t *testing.T) {
	info := mustParse(t, "PREFIX 1 p NOHL SCHEMA t AS u TEXT SORTABLE v"+flat).Info()
	const (
		text   = "identifier t attribute u type TEXT WEIGHT 1"
		vector = "identifier v attribute v type VECTOR algorithm FLAT data_type FLOAT32 dim 2 distance_metric L2"
	)
	for _, c := range []struct{ got, want string }{
		{render(&info.Options, 2), "[NOHL]"},
		{render(&info.Definition, 2), "[key_type HASH prefixes [p] default_score 1]"},
		{render(&info.Attributes, 2), "[[" + text + " SORTABLE] [" + vector + "]]"},
		{render(&info.Attributes, 3), "[[" + text + " flags [SORTABLE]] [" + vector + " flags []]]"},
	} {
		if c.got != c.want {
			t.Errorf("got %s, want %s", c.got, c.want)
		}
	}
}

func checkRoundTrip(t *testing.T, ix *schema.Index) {
	if again, err := schema.Parse(ix.Args()); err != nil || !reflect.DeepEqual(again.Args(), ix.Args()) {
		t.Fatalf("%q is restored as %+v, %v", ix.Args(), again, err)
	}
}

func checkDefinition(t *testing.T, args [][]byte) {
	if ix, err := schema.Parse(args); err == nil {
		checkRoundTrip(t, ix)
	} else if _, ok := errors.AsType[*katakv.Error](err); !ok {
		t.Fatalf("%q: %v is no error for clients", args, err)
	}
}

func TestMutatedDefinitions(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func() [][]byte { return split("i " + definitions[random.IntN(len(definitions))].in) }
	for range 50_000 {
		args := pick()
		for range random.IntN(4) {
			other := pick()
			at, from := random.IntN(len(args)+1), random.IntN(len(other))
			piece := other[from:min(from+random.IntN(3), len(other))]
			args = slices.Replace(args, at, min(at+random.IntN(2), len(args)), piece...)
		}
		checkDefinition(t, args)
	}
}

func FuzzParse(f *testing.F) {
	for _, c := range definitions {
		f.Add([]byte("i " + c.in))
	}
	f.Fuzz(func(t *testing.T, words []byte) { checkDefinition(t, bytes.Split(words, []byte(" "))) })
}
