package query

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"reflect"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/search/schema"
)

var (
	index, _ = schema.Parse(bytes.Fields([]byte(`i SCHEMA t TEXT u TEXT NOSTEM PHONETIC dm:en INDEXEMPTY g TAG
		c TAG CASESENSITIVE INDEXEMPTY INDEXMISSING n NUMERIC m.n NUMERIC p GEO hidden TEXT NOINDEX
		v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2`)))
	params = map[string][]byte{"w": []byte("X|y"), "n": []byte("5"), "v": []byte("abcd"), "km": []byte("KM")}
	brief  = strings.NewReplacer("@t|u:", "", "INTERSECT { ", "and(", "UNION { ", "or(", "NOT { ", "not(",
		"OPTIONAL { ", "opt(", "PHRASE slop=0 inorder=true { ", "exact(", " { ", "(", " }", ")")
)

func explain(source string, o Options) string {
	o.Params = params
	q, err := Parse(source, index, o)
	if err != nil {
		return err.Error()
	}
	return brief.Replace(strings.Join(strings.Fields(q.Explain(index)), " "))
}

const both = 0

var grammar = []struct {
	dialect      int
	source, want string
}{
	{both, ``, `<empty>`},
	{both, `(*) (@g:{k})`, `and(<WILDCARD> @g:TAG["k"])`},
	{both, `X y | z`, `or(and(x y) z)`},
	{1, `x y* | z`, `and(x or(PATTERN{y*} z))`},
	{2, `x y* | z`, `or(and(x PATTERN{y*}) z)`},
	{1, `-x y -z`, `and(not(and(x y)) not(z))`},
	{2, `-x y -z`, `and(not(x) y not(z))`},
	{1, `~x | y ~z`, `and(opt(or(x y)) opt(z))`},
	{2, `~x | y ~z`, `or(opt(x) and(y opt(z)))`},
	{1, `@t:x y | z`, `or(and(@t:x @t:y) @t:z)`},
	{2, `@t:x y | z`, `or(and(@t:x y) z)`},
	{2, `@t:x y*`, `and(@t:x @t:PATTERN{y*})`},
	{both, `@t:x @u:(y|z) @u|t:q`, `and(@t:x or(@u:y @u:z) q)`},
	{both, `(@t:(a the)) AND x -of`, `x`},
	{both, `the`, `<empty>`},
	{both, `x,y q's x\-y -5 1.5 1e5a`, `and(x y q s x-y -5 1.5 1e5a)`},
	{both, `x-y`, `and(x not(y))`},
	{both, `"The x, of Y" "z"`, `and(exact(x y) z)`},
	{both, `x @t:"the"`, `and(x <empty>)`},
	{1, `@t:'x y'`, `and(@t:x @t:y)`},
	{2, `@t:'x y' @u:''`, `and(exact(@t:x @t:y) @u:)`},
	{both, `*X *y* z\** %%Q%%`, `and(PATTERN{*x} PATTERN{*y*} PATTERN{z\**} FUZZY{q 2})`},
	{2, `w'X?*z' $w $w* %$w%`, `and(PATTERN{x?*z} x|y PATTERN{x|y*} FUZZY{x|y 1})`},
	{both, `@g:{ To be | a\|b\  | É.x | 'p}' |to be}`, `@g:TAG["a|b " "p}" "to be" "é.x"]`},
	{2, `@c:{A*|""|$w|*"b c"|w'?'}`, `or(@c:PATTERN{A*} @c:PATTERN{*b c} @c:PATTERN{?} @c:TAG["" "X|y"])`},
	{both, `@g:({x}|{y})`, `or(@g:TAG["x"] @g:TAG["y"])`},
	{both, `@n:[(1 +inf] @m.n:[-1e3, -1]`, `and(@n:NUMERIC[1.0000000000000002 +Inf] @m.n:NUMERIC[-1000 -1])`},
	{both, `@n:[(inf inf]`, `<empty>`},
	{2, `@n:[-$n $n]|@n:[7]`, `or(@n:NUMERIC[-5 5] @n:NUMERIC[7 7])`},
	{2, `(@n>=1) @n != $n @n<0`, `and(@n:NUMERIC[1 +Inf] not(@n:NUMERIC[5 5]) @n:NUMERIC[-Inf -5e-324])`},
	{2, `@n==1=>[KNN 1 @v $v]`, `@v:KNN 1 AS __v_score(@n:NUMERIC[1 1])`},
	{2, `@p:[-1.5 2 $n $km]`, `@p:GEO[-1.5 2 5000 m]`},
	{2, `-ismissing(@c) ismissing`, `and(not(@c:ISMISSING) ismissing)`},
	{both, `(x y) => { $slop: 2; $weight:0.5; } z`, `and(WEIGHT 0.5(PHRASE slop=2 inorder=false(x y)) z)`},
	{2, `@g:{x} y =>[KNN $n @v $v AS d]`, `@v:KNN 5 AS d(and(@g:TAG["x"] y))`},
	{2, `*=>[knn 0 @v $v]=>{$YIELD_DISTANCE_AS: D}`, `@v:KNN 0 AS D(<WILDCARD>)`},
	{2, `@v:[VECTOR_RANGE .5 $v]=>{$EPSILON: 0.1}`, `@v:VECTOR_RANGE[0.5]`},
	{both, `@hidden:x`, `<empty>`},
	{1, `@no:{x} @no:x @g:[1 2]`, `and(<empty> <empty> <empty>)`},
	{2, `x @no:{x}`, `ERR Unknown field at offset 2 near no`},
	{2, `@g:x`, `ERR Expected a TEXT field at offset 0 near g`},
	{both, `x:y`, `ERR Syntax error at offset 1 near x`},
	{1, `$w`, `ERR Syntax error at offset 0 near w: this query needs DIALECT 2`},
	{2, `$no`, "ERR No such parameter `no`"},
}

func TestGrammar(t *testing.T) {
	for _, c := range grammar {
		for dialect := 1; dialect <= 4; dialect++ {
			got := explain(c.source, Options{Dialect: dialect, Verbatim: true})
			if got != c.want && (c.dialect == both || c.dialect == min(dialect, 2)) {
				t.Errorf("%s in dialect %d:\n got %s\nwant %s", c.source, dialect, got, c.want)
			}
		}
	}
}

func TestInvalidQueries(t *testing.T) {
	for _, source := range []string{
		`(`, `()`, `x)`, `x |`, `-`, `"x`, `%x`, `%%%%x%%%%`, `@t`, `@t:`, `@t:*`, `@t:""`, `{x}`, `x=>y`,
		`@g:{}`, `@g:{x`, `@g:{x|}`, `@g:{*}`, `@g:{""}`, `@g|c:{x}`, `@n:[]`, `@n:[(1]`, `@n:[1 x]`, `@n:[1 nan]`,
		`@p:[1 2 3]`, `@p:[1 2 3 yd]`, `@p:[1 99 3 m]`, `@p:[1 2 -3 m]`, `ismissing(@g)`, `x=>{$weight:-1}`,
		`x=>{$what:1}`, `=>[KNN 1 @v $v]`, `*=>[KNN -1 @v $v]`, `*=>[KNN 1 @v $n]`, `*=>[KNN 1 @n $v]`,
		`*=>[KNN 1 @v $v AS n]`, `*=>[KNN 1 @v $v WHAT 1]`, `*=>[KNN 1 @v $v] x`, `@v:[VECTOR_RANGE -1 $v]`,
	} {
		for dialect := 1; dialect <= 2; dialect++ {
			if got := explain(source, Options{Dialect: dialect}); !strings.HasPrefix(got, "ERR") {
				t.Errorf("%s in dialect %d: got %s, want an error", source, dialect, got)
			}
		}
	}
}

func TestOptions(t *testing.T) {
	for _, c := range []struct {
		options      Options
		source, want string
	}{
		{Options{}, `cats`, `or(cats @t:+cat @t:cat @u:<KTS)`},
		{Options{}, `"cats"`, `cats`},
		{Options{}, `@u:cats=>{$phonetic:false}`, `@u:cats`},
		{Options{Language: "german"}, `@t:Häuser`, `or(@t:häuser @t:+haus @t:haus)`},
		{Options{NoStopwords: true, Verbatim: true}, `the`, `the`},
		{Options{InFields: []string{"u"}}, `"x" @t:y`, `and(@u:x <empty>)`},
		{Options{Slop: new(1)}, `"x y" "z"`, `PHRASE slop=1 inorder=false(exact(x y) z)`},
		{Options{InOrder: true}, `"x" "y"`, `PHRASE slop=2147483647 inorder=true(x y)`},
	} {
		if got := explain(c.source, c.options); got != c.want {
			t.Errorf("%s with %+v:\n got %s\nwant %s", c.source, c.options, got, c.want)
		}
	}
}

func TestVectorOptions(t *testing.T) {
	got, err := Parse(`@v:[VECTOR_RANGE 1 $v]=>{$yield_distance_as:r}
		=>[KNN 2 @v $v EF_RUNTIME $n HYBRID_POLICY ADHOC_BF]`, index, Options{Dialect: 2, Params: params})
	v, _ := index.Field("v")
	want := &Query{
		&VectorRange{v, params["v"], 1, "r"}, &KNN{v, 2, params["v"], 5, true, "__v_score"}, []string{"r", "__v_score"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestFilterOptions(t *testing.T) {
	numbers, errRange := ParseRange(index, 2, "n", "-inf", "(0")
	points, errCircle := ParseCircle(index, 2, "p", "1", "2", "1", "mi")
	got := (&Query{Root: and(numbers, points)}).Explain(index)
	want := "INTERSECT {\n  @n:NUMERIC[-Inf -5e-324]\n  @p:GEO[1 2 1609.34 m]\n}\n"
	if err := errors.Join(errRange, errCircle); got != want || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestLimits(t *testing.T) {
	repeat := strings.Repeat
	o := Options{Dialect: 2, Params: map[string][]byte{"big": make([]byte, MaxBytes/2)}}
	for _, source := range []string{
		"@g:{" + repeat(`550e8400\-e29b\-41d4\-a716\-446655440000|`, 100_000) + "x}",
		repeat("(", 5000) + "@g:{x}" + repeat(" | @g:{y})", 5000),
		repeat("-", MaxDepth-1) + "x " + repeat("y", MaxBytes/2),
	} {
		if _, err := Parse(source, index, o); err != nil {
			t.Errorf("%.20s: %v", source, err)
		}
	}
	for _, source := range []string{
		repeat("(", MaxBytes), repeat("x ", MaxClauses+1), repeat(" ", MaxBytes+1), "$big $big",
		`"` + repeat("x ", MaxClauses) + `"`, "%$big%", "$big*",
	} {
		if _, err := Parse(source, index, o); !errors.Is(err, &katakv.Error{Code: katakv.CodeTooLarge}) {
			t.Errorf("%.20s: got %v, want a limit", source, err)
		}
	}
}

func TestGlob(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	draw := func(pieces ...string) (s string) {
		for range random.IntN(6) {
			s += pieces[random.IntN(len(pieces))]
		}
		return s
	}
	for range 50_000 {
		g, term := Glob(draw("a", "é", "*", "?", `\*`)), draw("a", "é", "*")
		want, _ := path.Match(string(g), term)
		if got := g.Match([]byte(term)); got != want || got && !strings.HasPrefix(term, g.Prefix()) {
			t.Fatalf("%s with the prefix %q on %s: got %t, want %t", g, g.Prefix(), term, got, want)
		}
	}
}

// verify checks what the evaluation relies on: no node is nil or provisional, and fields have the right types.
func verify(nodes ...Node) (err error) {
	typed := func(t schema.Type, fields ...int) error {
		if len(fields) == 0 || index.Fields[fields[0]].Type != t {
			return fmt.Errorf("fields %v are used as %s", fields, t)
		}
		return nil
	}
	for i := 0; i < len(nodes) && err == nil; i++ {
		switch n := nodes[i].(type) {
		case *And:
			err = verify(n.Children...)
		case *Or:
			err = verify(n.Children...)
		case *Phrase:
			err = verify(n.Children...)
		case *Not:
			err = verify(n.Child)
		case *Optional:
			err = verify(n.Child)
		case *Boost:
			err = verify(n.Child)
		case *Term:
			err = typed(schema.Text, n.Fields...)
		case *Fuzzy:
			err = typed(schema.Text, n.Fields...)
		case *Tags:
			err = typed(schema.Tag, n.Field)
		case *Range:
			err = typed(schema.Numeric, n.Field)
		case *Circle:
			err = typed(schema.Geo, n.Field)
		case *VectorRange:
			err = typed(schema.Vector, n.Field)
		case nil, *word, *attributed:
			err = fmt.Errorf("the tree has a %T", n)
		}
	}
	return err
}

func checkQuery(t *testing.T, source string) {
	for dialect := 1; dialect <= 2; dialect++ {
		q, err := Parse(source, index, Options{Dialect: dialect, Params: params})
		if err == nil {
			err = verify(q.Root)
		}
		if _, forClients := errors.AsType[*katakv.Error](err); err != nil && !forClients {
			t.Fatalf("%q in dialect %d: %v", source, dialect, err)
		}
	}
}

func TestMutatedQueries(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	cut := func(s string) (before, middle, after string) {
		from := random.IntN(len(s) + 1)
		to := min(from+random.IntN(1<<random.IntN(6)), len(s))
		return s[:from], s[from:to], s[to:]
	}
	for range 100_000 {
		source := grammar[random.IntN(len(grammar))].source
		for range 1 + random.IntN(3) {
			before, _, after := cut(source)
			_, piece, _ := cut(grammar[random.IntN(len(grammar))].source)
			source = before + piece + after
		}
		checkQuery(t, source)
	}
}

func FuzzParse(f *testing.F) {
	for _, c := range grammar {
		f.Add(c.source)
	}
	f.Fuzz(checkQuery)
}
