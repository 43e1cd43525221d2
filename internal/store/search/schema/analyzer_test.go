package schema_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/text"
)

// content is a JSON object, or the names and values of a hash, separated by equals signs.
func content(s string) schema.Content {
	if strings.HasPrefix(s, "{") {
		return schema.Content{JSON: []byte(s)}
	}
	return schema.Content{Pairs: bytes.Split([]byte(s), []byte("="))}
}

func describe(d *schema.Document, err error) string {
	if err != nil {
		return err.Error()
	}
	var fields []string
	for _, v := range d.Values {
		s := fmt.Sprintf("%v%q%v%v%x", v.Tokens, v.Tags, v.Numbers, v.Points, v.Vectors)
		switch {
		case !v.Present:
			s += "missing"
		case v.SortKey.Text != nil:
			s += string(v.SortKey.Text)
		case v.SortKey.Valid:
			s += fmt.Sprint(v.SortKey.Number)
		}
		fields = append(fields, s)
	}
	brief := strings.NewReplacer("[]", "", text.StemMarker, "+", text.PhoneticMarker, "<")
	return brief.Replace(strings.Join(fields, "/"))
}

func TestAnalyze(t *testing.T) {
	const json = "ON JSON SCHEMA "
	for _, c := range []struct{ definition, content, want string }{
		{"SCHEMA a TEXT b TEXT NOSTEM SORTABLE", "b=Dogs=a=Cats", "[{cats 1} {+cat 1}]Cats/[{dogs 2}]dogs"},
		{"SCHEMA a TEXT PHONETIC dm:en SORTABLE UNF", "a=Jon", "[{jon 1} {<JN 1}]Jon"},
		{"SCHEMA a TAG a AS b TAG CASESENSITIVE", "a=É , b,,é", `["b" "é"]É , b,,é/["b" "É" "é"]É , b,,é`},
		{"SCHEMA a TAG INDEXEMPTY b TEXT INDEXEMPTY c TAG d TAG", "a=x,=b==c=", `["" "x"]x,/[{ 1}]//missing`},
		{"SCHEMA a NUMERIC b NUMERIC NOINDEX SORTABLE c NUMERIC NOINDEX", "a=-inf=b=2=c=x", "[-Inf]-Inf/2/"},
		{"SCHEMA a NUMERIC", "a=nan", "Invalid numeric value: 'nan' in field `a`"},
		{"SCHEMA a GEO b GEO", "a=1.5, 2=b=3 4", "[{1.5 2}]1.5, 2/[{3 4}]3 4"},
		{"SCHEMA a GEO", "a=1,89", "Invalid geo string: '1,89' in field `a`"},
		{"SCHEMA a" + flat, "a=abc", "Could not add vector with blob size 3 (expected size 8) in field `a`"},
		{"LANGUAGE_FIELD l SCHEMA a TEXT", "a=häuser=l=German", "[{häuser 1} {+haus 1}]häuser"},
		{json + "$.a TAG $.b TAG $.c TAG $.d TAG", `{"a":"x,y","b":true,"c":null}`, `["x,y"]x,y/["true"]true//missing`},
		{json + "$.a[*] TAG SEPARATOR | $.a TAG", `{"a":[null,"z|y"]}`, `["y" "z"]z|y/["z|y"]z|y`},
		{json + "$.a TAG SORTABLE", `{"a":"X"}`, `["x"]X`},
		{json + "$.* TEXT", `{"a":"x\ny","b":"z"}`, "[{x 1} {y 2} {z 102}]x\ny"},
		{json + "$..n NUMERIC $.e NUMERIC", `{"n":3,"o":{"n":1.8e18},"e":[]}`, "[3 1.8e+18]3/"},
		{json + "$.a NUMERIC", `{"a":"1"}`, "Invalid JSON type: string cannot be indexed as NUMERIC in field `$.a`"},
		{json + "$.a TAG", `{"a":[1]}`, "Invalid JSON type: integer cannot be indexed as TAG in field `$.a`"},
		{json + "$.a" + flat, `{"a":[1,-2.0]}`, "[0000803f000000c0]"},
		{json + "$.a[*]" + flat, `{"a":[[0,0],null,[1,0]]}`, "[0000000000000000 0000803f00000000]"},
		{json + "$.a VECTOR FLAT 6 TYPE FLOAT64 DIM 1 DISTANCE_METRIC IP", `{"a":[1]}`, "[000000000000f03f]"},
		{json + "$.a" + flat, `{"a":[]}`, "Invalid vector length. Expected 2, got 0 in field `$.a`"},
		{json + "$.a" + flat, `{"a":[1,null]}`, "Invalid vector element at index 1 in field `$.a`"},
	} {
		a := schema.NewAnalyzer(mustParse(t, c.definition))
		for range 2 { // Nothing may remain of the first pass.
			if got := describe(a.Analyze(nil, content(c.content))); got != c.want {
				t.Errorf("%s of %s:\n got %s\nwant %s", c.definition, c.content, got, c.want)
			}
		}
	}
}

func TestVectorsAreRoundedCorrectly(t *testing.T) {
	a, random := schema.NewAnalyzer(mustParse(t, "ON JSON SCHEMA $.a"+flat)), rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		x := random.NormFloat64() * math.Pow10(random.IntN(30)-10)
		tie := (float64(float32(x)) + float64(math.Nextafter32(float32(x), 0))) / 2
		want, _ := binary.Append(nil, binary.LittleEndian, []float32{float32(x), float32(tie)})
		json := fmt.Sprintf(`{"a":[%s,%v]}`, strconv.FormatFloat(x, 'f', -1, 64), tie)
		if got := describe(a.Analyze(nil, content(json))); got != fmt.Sprintf("[%x]", want) {
			t.Fatalf("%s: got %s, want %x", json, got, want)
		}
	}
}

func TestScoreAndLength(t *testing.T) {
	a := schema.NewAnalyzer(mustParse(t, "ON JSON SCORE 0.5 SCORE_FIELD $.s SCHEMA $.a TEXT WEIGHT 3 $.b TEXT"))
	for _, c := range []struct {
		json   string
		score  float32
		length uint32
	}{
		{`{"s":0.25,"a":"the cats","b":["x","y"]}`, 0.25, 5},
		{`{"b":"` + strings.Repeat("x ", 200_000) + `"}`, 0.5, 200_000},
		{`{"s":"high","b":"dogs"}`, 0.5, 1},
	} {
		if d, err := a.Analyze(nil, content(c.json)); err != nil {
			t.Error(err)
		} else if d.Score != c.score || d.Length != c.length {
			t.Errorf("%.40s: got %v and %d, want %v and %d", c.json, d.Score, d.Length, c.score, c.length)
		}
	}
}

func TestLoad(t *testing.T) {
	const json, absent = `{"a":["x\"","y"],"b":true,"c":null,"d":2.0}`, "absent"
	onJSON, onHash := mustParse(t, "ON JSON SCHEMA $.a[*] AS f TAG"), mustParse(t, "SCHEMA a AS f TAG")
	for _, c := range []struct {
		index   *schema.Index
		name    string
		dialect int
		want    string
	}{
		{onJSON, "f", 2, `x"`},
		{onJSON, "f", 3, `["x\"","y"]`},
		{onJSON, "$", 2, json},
		{onJSON, "$.b", 2, "1"},
		{onJSON, "$.c", 2, absent},
		{onJSON, "$.d", 2, "2"},
		{onJSON, "d", 2, absent},
		{onJSON, "$.[", 2, absent},
		{onHash, "f", 3, "1"},
		{onHash, "b", 2, ""},
		{onHash, "1", 2, absent},
	} {
		value := content(json)
		if c.index == onHash {
			value = content("a=1=b=")
		}
		got, found, err := c.index.NewLoader(c.name, c.dialect).Load(value)
		if err != nil || found != (c.want != absent) || found && string(got) != c.want {
			t.Errorf("%s in dialect %d: got %s, %t, %v; want %s", c.name, c.dialect, got, found, err, c.want)
		}
	}
}

func BenchmarkAnalyze(b *testing.B) {
	for _, c := range []struct{ name, definition, content string }{
		{"hash", "SCHEMA t TAG n NUMERIC x TEXT", "t=books=n=1999=x=Running shoes for the rainy mountain trails"},
		{
			"embedding", "ON JSON SCHEMA $.t TAG $.v VECTOR FLAT 6 TYPE FLOAT32 DIM 1536 DISTANCE_METRIC L2",
			`{"t":"books","v":[` + strings.Repeat("-0.012345678918063641,", 1535) + "1]}",
		},
	} {
		b.Run(c.name, func(b *testing.B) {
			a, value := schema.NewAnalyzer(mustParse(b, c.definition)), content(c.content)
			b.ReportAllocs()
			for b.Loop() {
				if _, err := a.Analyze(nil, value); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
