package aggregate_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/aggregate"
	"github.com/katakv/katakv/internal/store/search/schema"
)

const hashSchema = "SCHEMA kind TAG n NUMERIC name TEXT SORTABLE"

func always() bool { return true }

func words(text string) [][]byte { return bytes.Fields([]byte(text)) }

func newIndex(t testing.TB, definition string) *schema.Index {
	t.Helper()
	ix, err := schema.Parse(words("index " + definition))
	if err != nil {
		t.Fatal(err)
	}
	return ix
}

// contentOf takes a JSON object, or the words of a hash.
func contentOf(text string) schema.Content {
	if strings.HasPrefix(text, "{") {
		return schema.Content{JSON: []byte(text)}
	}
	return schema.Content{Pairs: words(text)}
}

// documents have ascending keys and scores, and descending distances.
func documents(contents ...string) (list []aggregate.Document) {
	for i, text := range contents {
		content := contentOf(text)
		list = append(list, aggregate.Document{
			Key: fmt.Append(nil, "k", i), Score: float64(i), Distances: []float64{float64(len(contents) - i)},
			Content: func() (schema.Content, error) { return content, nil },
		})
	}
	return list
}

func withSortKeys(t testing.TB, ix *schema.Index, list []aggregate.Document) (out []aggregate.Document) {
	t.Helper()
	for _, d := range list {
		content, _ := d.Content()
		analyzed, err := schema.NewAnalyzer(ix).Analyze(d.Key, content)
		if err != nil {
			t.Fatal(err)
		}
		d.SortKey = func(field int) schema.SortKey { return analyzed.Values[field].SortKey }
		out = append(out, d)
	}
	return out
}

func newPlan(ix *schema.Index, o aggregate.Options, text string) (*aggregate.Plan, error) {
	var steps aggregate.Steps
	for args := words(text); len(args) > 0; {
		rest, ok, err := steps.Take(args)
		if !ok || err != nil {
			return nil, cmp.Or(err, errors.New("not a step"))
		}
		args = rest
	}
	return steps.Plan(ix, o)
}

func partialOf(plan *aggregate.Plan, list []aggregate.Document) ([]byte, error) {
	shard := plan.NewShard(always)
	for i := range list {
		if err := shard.Add(&list[i]); err != nil {
			return nil, err
		}
	}
	return shard.Finish(), nil
}

// execute returns the total, followed by the rows.
func execute(ix *schema.Index, o aggregate.Options, steps string, shards ...[]aggregate.Document) (string, error) {
	plan, err := newPlan(ix, o, steps)
	partials := make([][]byte, len(shards))
	for i := 0; i < len(shards) && err == nil; i++ {
		partials[i], err = partialOf(plan, shards[i])
	}
	if err != nil {
		return "", err
	}
	result, err := plan.Merge(partials, always)
	return strings.TrimSpace(fmt.Sprint(result.Total, " ", show(result.Rows))), err
}

func show(replies []command.Reply) string {
	var parts []string
	for _, r := range replies {
		switch r.Kind {
		case command.ReplyNil:
			parts = append(parts, "nil")
		case command.ReplyBulk:
			parts = append(parts, string(r.Bulk))
		default:
			parts = append(parts, "("+show(r.Array)+")")
		}
	}
	return strings.Join(parts, " ")
}

// expect runs pairs of steps and result, on one shard without sort keys and on two with them.
func expect(t *testing.T, definition string, o aggregate.Options, list []aggregate.Document, cases ...[2]string) {
	t.Helper()
	ix := newIndex(t, definition)
	keyed := withSortKeys(t, ix, list)
	for _, c := range cases {
		for _, shards := range [][][]aggregate.Document{{list}, {keyed[1:], keyed[:1]}} {
			if got, err := execute(ix, o, c[0], shards...); err != nil || got != c[1] {
				t.Errorf("%s on %d shards:\n got %s, %v\nwant %s", c[0], len(shards), got, err, c[1])
			}
		}
	}
}

var trees = documents("kind A n 10 name Oak x p,q", "kind A n 2.50 name elm x q", "kind B name Fir", "n 4 name OAK")

var examples = [][2]string{
	{"", "4 () () () ()"},
	{"LIMIT 0 0", "4"},
	{"LIMIT 0 0 SORTBY 2 @n ASC MAX 1", "4"},
	{"LIMIT 0 0 SORTBY 1 @n MAX 0", "4"},
	{"LIMIT 0 0 LOAD 1 n LIMIT 1 2", "4"},
	{"LOAD 5 __key @n x AS y LIMIT 1 2", "4 (__key k1 n 2.5 y q) (__key k2)"},
	{"LOAD * FILTER exists(@x)&&@n<3 APPLY 1 AS kind", "1 (kind 1 n 2.50 name elm x q)"},
	{"LIMIT 0 1 APPLY @n*2 AS n APPLY @n+1 LOAD 1 name", "4 (n 20 @n+1 21 name Oak)"},
	{"SORTBY 1 @n", "4 (n 2.5) (n 4) (n 10) ()"},
	{"SORTBY 2 @n DESC", "4 (n 10) (n 4) (n 2.5) ()"},
	{"SORTBY 4 @name DESC @n ASC MAX 2", "4 (name oak n 4) (name oak n 10)"},
	{"SORTBY 1 @name LIMIT 1 1 LOAD 1 name", "4 (name Fir)"},
	{"LIMIT 1 1 SORTBY 1 @n", "4 (n 4)"},
	{"SORTBY 1 @n MAX 2 FILTER @n>3", "4 (n 4)"},
	{"GROUPBY 1 @kind REDUCE COUNT 0 AS c", "3 (kind nil c 1) (kind A c 2) (kind B c 1)"},
	{"GROUPBY 1 @name", "3 (name elm) (name fir) (name oak)"},
	{"LOAD 1 name GROUPBY 1 @name LIMIT 0 0", "4"},
	{"FILTER 0 GROUPBY 0 REDUCE COUNT 0", "0"},
	{
		"GROUPBY 1 @kind REDUCE COUNT 0 AS c GROUPBY 1 @c REDUCE TOLIST 1 kind AS k SORTBY 1 @c",
		"2 (c 1 k (B)) (c 2 k (A))",
	},
	{
		"LOAD 1 x FILTER exists(@x) APPLY split(@x) AS x GROUPBY 1 @x REDUCE TOLIST 1 x AS l REDUCE SUM 1 n AS s",
		"2 (x p l (p q) s 10) (x q l (p q) s 12.5)",
	},
	{"SORTBY 1 @n GROUPBY 0 REDUCE FIRST_VALUE 1 __key AS k", "1 (k k1)"},
	{"GROUPBY 0 REDUCE Quantile 2 @n 0.5", "1 (__generated_aliasquantilen,0.5 4)"},
}

func TestSteps(t *testing.T) {
	expect(t, hashSchema, aggregate.Options{}, trees, examples...)
	expect(t, hashSchema, aggregate.Options{}, documents(slices.Repeat([]string{"n 1"}, 12)...),
		[2]string{"SORTBY 1 @n", "12" + strings.Repeat(" (n 1)", 10)})
}

// reducers has each reducer with its result for the trees, and for a group without values.
var reducers = [][3]string{
	{"COUNT 0", "4", "1"},
	{"SUM 1 n", "16.5", "nan"},
	{"AVG 1 n", "5.5", "nan"},
	{"MIN 1 n", "2.5", "inf"},
	{"MAX 1 n", "10", "-inf"},
	{"STDDEV 1 n", "3.9686269666", "0"},
	{"QUANTILE 2 n 0", "2.5", "nan"},
	{"QUANTILE 2 n 0.7", "10", "nan"},
	{"COUNT_DISTINCT 1 kind", "2", "0"},
	{"COUNT_DISTINCTISH 1 kind", "2", "0"},
	{"TOLIST 1 n", "(2.5 4 10)", "()"},
	{"FIRST_VALUE 1 n", "10", "nil"},
	{"FIRST_VALUE 3 name BY n", "elm", "nil"},
	{"FIRST_VALUE 4 name BY kind DESC", "fir", "nil"},
}

func TestReducers(t *testing.T) {
	for _, c := range reducers {
		steps := "GROUPBY 0 REDUCE " + c[0] + " AS r"
		expect(t, hashSchema, aggregate.Options{}, trees, [2]string{steps, "1 (r " + c[1] + ")"})
		expect(t, hashSchema, aggregate.Options{}, documents("x y"), [2]string{steps, "1 (r " + c[2] + ")"})
	}
}

func TestSumsAreExact(t *testing.T) {
	for _, c := range [][3]string{
		{"SUM", "n 1e308,n 1e308,n 0.1,n -1e308,n -1e308", "0.1"},
		{"SUM", "n 5e-324,n 0", "4.94065645841e-324"},
		{"SUM", "n 1e308,n 1e308", "inf"},
		{"SUM", "n inf,n -inf", "nan"},
		{"AVG", "n -1e308,n -1e308", "-1e+308"},
		{"STDDEV", "n 1000000000000001,n 1000000000000002,n 1000000000000003", "1"},
	} {
		expect(t, hashSchema, aggregate.Options{}, documents(strings.Split(c[1], ",")...),
			[2]string{"GROUPBY 0 REDUCE " + c[0] + " 1 n AS r", "1 (r " + c[2] + ")"})
	}
}

func TestScoresAndDistances(t *testing.T) {
	o := aggregate.Options{AddScores: true, Distances: []string{"d"}, Nearest: &aggregate.Nearest{K: 2}}
	expect(t, hashSchema, o, trees,
		[2]string{"LOAD 1 d", "2 (d 1 __score 3) (d 2 __score 2)"},
		[2]string{"FILTER exists(@kind) GROUPBY 1 @kind REDUCE AVG 1 d AS a", "1 (kind B a 2)"})
}

func TestJSON(t *testing.T) {
	const definition = "ON JSON SCHEMA $.n AS n NUMERIC $.t[*] AS t TAG"
	list := documents(`{"n":1,"x":10,"t":["a","b"]}`, `{"n":1700000000000.25,"x":9}`)
	expect(t, definition, aggregate.Options{Dialect: 2}, list,
		[2]string{"LOAD 4 $.x AS x t SORTBY 1 @x", "2 (x 9) (x 10 t a)"},
		[2]string{"APPLY @n%1 AS n", "2 (n 0) (n 0.25)"},
		[2]string{"LOAD * FILTER @n==1", `1 ($ {"n":1,"x":10,"t":["a","b"]} n 1)`})
	expect(t, definition, aggregate.Options{Dialect: 3}, list,
		[2]string{"LOAD 2 n t FILTER @n==1&&@t=='a'", `1 (n [1] t ["a","b"])`})
}

func TestSeveralJSONValuesInDialect3(t *testing.T) {
	list := documents(`{"n":[10,1],"t":["b","a"]}`, `{"n":[9],"t":["c"]}`)
	expect(t, "ON JSON SCHEMA $.n AS n NUMERIC $.t[*] AS t TAG", aggregate.Options{Dialect: 3}, list,
		[2]string{"SORTBY 1 @n", "2 (n [[9]]) (n [[10,1]])"},
		[2]string{"APPLY @n+1 AS x", "2 (n [[10,1]] x 11) (n [[9]] x 10)"},
		[2]string{"APPLY @t AS u FILTER @u=='b'", `1 (t ["b","a"] u ["b","a"])`},
		[2]string{"GROUPBY 0 REDUCE SUM 1 n AS s REDUCE TOLIST 1 t AS l", `1 (s 19 l (["b","a"] ["c"]))`},
		[2]string{"GROUPBY 0 REDUCE FIRST_VALUE 4 t BY n DESC AS f APPLY upper(@f) AS u", `1 (f ["b","a"] u B)`},
		[2]string{"FILTER @n==10 GROUPBY 0 REDUCE RANDOM_SAMPLE 2 t 1 AS r", `1 (r (["b","a"]))`})
}

func TestRenamedProperties(t *testing.T) {
	expect(t, "SCHEMA price AS cost NUMERIC", aggregate.Options{}, documents("price 1790000000123456789 cost high", "price 2"),
		[2]string{"LOAD * SORTBY 1 @cost MAX 1", "2 (cost 2 price 2)"},
		[2]string{"LOAD * SORTBY 2 @cost DESC MAX 1", "2 (cost high price 1790000000123456789)"},
		[2]string{"APPLY @cost AS x LIMIT 0 1", "2 (cost 1790000000123456789 x 1790000000123456789)"})
}

func TestErrors(t *testing.T) {
	ix, wide := newIndex(t, hashSchema), ""
	for i := range aggregate.MaxProperties + 1 {
		wide += fmt.Sprint(" APPLY ", i)
	}
	for _, c := range [][2]string{
		{"LOAD 2 a", "fewer arguments"},
		{"LOAD 2 a AS", "missing"},
		{"LIMIT 0 -1", "non-negative"},
		{"GROUPBY 1 kind", "begin with @"},
		{"GROUPBY 2 @n @n", "more than once"},
		{"GROUPBY 0 LOAD *", "cannot follow"},
		{"GROUPBY 0 SORTBY 1 @n", "`n` not loaded"},
		{"FILTER @x", "`x` not loaded"},
		{"FILTER @n", "exists()"},
		{"SORTBY 1 @n SORTBY 1 @n", "Multiple SORTBY"},
		{"GROUPBY 0 REDUCE MODE 0", "No such reducer"},
		{"GROUPBY 0 REDUCE COLLECT 0", "COLLECT is not supported"},
		{"GROUPBY 0 REDUCE COUNT 1 n", "too many"},
		{"GROUPBY 0 REDUCE QUANTILE 2 n 2", "between"},
		{"GROUPBY 0 REDUCE RANDOM_SAMPLE 2 n 1001", "at most 1000"},
		{strings.Repeat("APPLY format('%s%s',@name,@name) AS name ", 60), "64 MiB"},
		{"APPLY " + strings.Repeat("1", aggregate.MaxStepBytes), "steps of FT.AGGREGATE are longer"},
		{wide, "4096 properties"},
	} {
		if _, err := execute(ix, aggregate.Options{}, c[0], trees); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.80s: got %v, want %q", c[0], err, c[1])
		}
	}
}

func TestContentIsReadOnlyIfNeeded(t *testing.T) {
	ix, unreadable := newIndex(t, hashSchema), errors.New("unreadable")
	list := withSortKeys(t, ix, trees)
	for i := 1; i < len(list); i++ {
		list[i].Content = func() (schema.Content, error) { return schema.Content{}, unreadable }
	}
	for steps, want := range map[string]error{
		"LOAD 1 x GROUPBY 1 @kind REDUCE SUM 1 n": nil,
		"LOAD * SORTBY 2 @n DESC MAX 1":           nil,
		"LOAD 1 x":                                unreadable,
	} {
		if _, err := execute(ix, aggregate.Options{}, steps, list); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", steps, err, want)
		}
	}
}

func TestStopping(t *testing.T) {
	steps := "APPLY split('a,a') AS l"
	names := ""
	for i := range 60 { // one row joins its group 2^60 times
		steps, names = fmt.Sprint(steps, " APPLY @l AS l", i), fmt.Sprint(names, " @l", i)
	}
	polls := 0
	goOn := func() bool { polls++; return polls%10 != 0 }
	for _, before := range []string{"", "LIMIT 0 1 "} {
		plan, err := newPlan(newIndex(t, hashSchema), aggregate.Options{}, before+steps+" GROUPBY 60"+names)
		if err != nil {
			t.Fatal(err)
		}
		shard := plan.NewShard(goOn)
		if err = shard.Add(&trees[0]); err == nil {
			_, err = plan.Merge([][]byte{shard.Finish()}, goOn)
		}
		if !errors.Is(err, aggregate.ErrStopped) {
			t.Errorf("after %q: got %v, want ErrStopped", before, err)
		}
	}
}

func TestLargeInput(t *testing.T) {
	const count = 60000
	contents := make([]string, count)
	for i := range contents {
		contents[i] = fmt.Sprint("n ", i)
	}
	ix, list, o := newIndex(t, hashSchema), documents(contents...), aggregate.Options{MaxBytes: 1 << 20}
	for _, c := range []struct {
		steps           string
		want, tolerance float64
	}{
		{"SORTBY 2 @n DESC LIMIT 99 1", count - 100, 0},
		{"GROUPBY 0 REDUCE AVG 1 n AS n", (count - 1) / 2.0, 0},
		{"GROUPBY 0 REDUCE QUANTILE 2 n 0.9 AS n", 0.9 * count, 0.001},
		{"GROUPBY 0 REDUCE COUNT_DISTINCTISH 1 n AS n", count, 0.04},
		{"GROUPBY 0 REDUCE RANDOM_SAMPLE 2 n 1000 AS n GROUPBY 0 REDUCE AVG 1 n AS n", count / 2, 0.06},
		{"GROUPBY 0 REDUCE RANDOM_SAMPLE 2 n 50 AS n GROUPBY 1 @n GROUPBY 0 REDUCE COUNT 0 AS n", 50, 0},
	} {
		whole, err := execute(ix, o, c.steps, list)
		var total, got float64
		if n, _ := fmt.Sscanf(whole, "%g (n %g)", &total, &got); n != 2 || math.Abs(got/c.want-1) > c.tolerance {
			t.Errorf("%s: got %s, %v, want %v", c.steps, whole, err, c.want)
		}
		if sharded, err := execute(ix, o, c.steps, list[20000:], list[:100], list[100:20000]); sharded != whole {
			t.Errorf("%s: got %s, %v on three shards, want %s", c.steps, sharded, err, whole)
		}
	}
	for _, steps := range []string{"LOAD *", "GROUPBY 1 @n LIMIT 0 1", "GROUPBY 0 REDUCE COUNT_DISTINCT 1 n"} {
		for _, size := range []int{count, 1000} {
			_, err := execute(ix, o, steps, slices.Collect(slices.Chunk(list, size))...)
			if err == nil || !strings.Contains(err.Error(), "1 MiB of memory") {
				t.Errorf("%s on shards of %d: got %v, want the memory limit", steps, size, err)
			}
		}
	}
}

func TestFilter(t *testing.T) {
	for _, c := range []struct {
		definition, content string
		want                bool
	}{
		{hashSchema, "n 1", true},
		{"FILTER @n>9&&@name=='Oak'&&@other>1 " + hashSchema, "n 10 name Oak other 2", true},
		{"FILTER @n>9 " + hashSchema, "n 9", false},
		{"FILTER @n<9 " + hashSchema, "kind a", false},
		{"FILTER !exists(@n)&&startswith(@__key,'k') " + hashSchema, "kind a", true},
		{"ON JSON FILTER @n==2 SCHEMA $.a.b AS n NUMERIC", `{"a":{"b":2}}`, true},
	} {
		f, err := aggregate.NewFilter(newIndex(t, c.definition))
		if got := f.Accepts([]byte("key"), contentOf(c.content)); got != c.want || err != nil {
			t.Errorf("%s on %s: got %v, %v, want %v", c.definition, c.content, got, err, c.want)
		}
	}
}

func BenchmarkShard(b *testing.B) {
	ix := newIndex(b, hashSchema)
	list := withSortKeys(b, ix, trees[:2])
	for _, steps := range []string{"GROUPBY 1 @kind REDUCE AVG 1 n", "APPLY sqrt(@n)*2 AS m SORTBY 1 @m"} {
		b.Run(steps, func(b *testing.B) {
			plan, err := newPlan(ix, aggregate.Options{}, steps)
			if err != nil {
				b.Fatal(err)
			}
			shard := plan.NewShard(always)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				if err := shard.Add(&list[i%2]); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
