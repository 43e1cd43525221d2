package value_test

import (
	"bytes"
	"encoding/json"
	"math"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

var compactCases = [][2]string{
	{" {\"b\" : [ 1 ,true,\tnull ],\r\n\"a\":{ } } ", `{"b":[1,true,null],"a":{}}`},
	{`{"a":1,"b":{"x":1,"x":[2]},"\u0061":3}`, `{"a":3,"b":{"x":[2]}}`},
	{`{"z":0,` + strings.Repeat(`"a":1,`, 70) + `"z":2}`, `{"z":2,"a":1}`},
	{`"\u00e9é\ud83d\ude00\/\u000A\u001F\u0022\\"`, `"éé😀/\n\u001f\"\\"`},
	{`[-9223372036854775808,18446744073709551615]`, `[-9223372036854775808,18446744073709551615]`},
	{`[-9223372036854775809,18446744073709551616]`, `[-9.223372036854776e18,1.8446744073709552e19]`},
	{`[-0,1.0,1.50,1E2,1e+15,1e16,0.00001,0.000001,1e-999]`, `[-0.0,1.0,1.5,100.0,1000000000000000.0,1e16,0.00001,1e-6,0.0]`},
	{``, "EOF while parsing a value at line 1 column 0"},
	{"[1,\n 2 3]", "expected `,` or `]` at line 2 column 4"},
	{`{a:1}`, "key must be a string at line 1 column 2"},
	{`01`, "invalid number at line 1 column 2"},
	{`1e999`, "number out of range at line 1 column 5"},
	{`"\ud83d"`, "invalid escape at line 1 column 3"},
	{"\"\xff\"", "invalid UTF-8 at line 1 column 2"},
	{`nul1`, "expected ident at line 1 column 4"},
	{`{} 1`, "trailing characters at line 1 column 4"},
}

func TestCompact(t *testing.T) {
	for _, c := range compactCases {
		got, err := value.Compact([]byte(c[0]))
		if err != nil {
			got = []byte(err.Error())
		}
		if string(got) != c[1] {
			t.Errorf("%s: got %s, want %s", c[0], got, c[1])
		}
	}
}

func TestCanonicalTextIsNotCopied(t *testing.T) {
	text := []byte(`{"a":[1,-2.5,"x\n",{"b":null}],"c":"é"}`)
	if n := testing.AllocsPerRun(10, func() { _, _ = value.Compact(text) }); n != 0 {
		t.Errorf("got %v allocations", n)
	}
}

var surrogate = regexp.MustCompile(`(?i)\\ud[89a-f]`)

// checkCompact compares with encoding/json, which also accepts invalid UTF-8, unpaired surrogates and deep nesting.
func checkCompact(t *testing.T, text []byte) {
	var want, got any
	invalid := json.Unmarshal(text, &want) != nil || !utf8.Valid(text) || value.Depth(text) > value.MaxDepth
	compact, err := value.Compact(text)
	if err != nil && (invalid || surrogate.Match(text)) {
		return
	}
	if err != nil || invalid || json.Unmarshal(compact, &got) != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("%q: got %q, %v", text, compact, err)
	}
	var indented bytes.Buffer
	_ = json.Indent(&indented, compact, "", "\t")
	styled, _ := value.Style{Indent: []byte("\t"), Newline: []byte("\n"), Space: []byte(" ")}.Append(nil, compact, math.MaxInt)
	if again, _ := value.Compact(styled); !bytes.Equal(styled, indented.Bytes()) || !bytes.Equal(again, compact) {
		t.Fatalf("%q is formatted as %q, and compacted again to %q", compact, styled, again)
	}
	if s, ok := want.(string); ok {
		_, length := value.CutEscaped(value.Inside(compact), len(compact))
		if string(value.Unquote(compact)) != s || !bytes.Equal(value.Quote([]byte(s)), compact) || length != len(s) {
			t.Fatalf("%s is unquoted as %q, of %d bytes", compact, value.Unquote(compact), length)
		}
	}
}

func FuzzCompact(f *testing.F) {
	for _, c := range compactCases {
		f.Add([]byte(c[0]))
	}
	f.Fuzz(checkCompact)
}

func TestCompactMutatedTexts(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 100_000 {
		text := []byte(compactCases[r.IntN(len(compactCases))][0])
		for range 1 + r.IntN(2) {
			donor := []byte(compactCases[r.IntN(len(compactCases))][0] + string(rune(r.IntN(256))))
			at, from := r.IntN(len(text)+1), r.IntN(len(donor))
			text = slices.Replace(text, at, min(at+r.IntN(3), len(text)), donor[from:min(from+r.IntN(6), len(donor))]...)
		}
		checkCompact(t, text)
	}
}

// Every spelling of a float has the same canonical form, also those that Compact does not convert.
func TestFloatsHaveOneForm(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 50_000 {
		text := strconv.FormatFloat(r.NormFloat64()*math.Pow10(r.IntN(28)-9), 'f', 1+r.IntN(18), 64)
		f, _ := strconv.ParseFloat(text, 64)
		if got, _ := value.Compact([]byte(text)); !bytes.Equal(got, value.AppendFloat(nil, f)) || value.ParseNumber(got).Float != f {
			t.Fatalf("%s: got %s", text, got)
		}
	}
}

func TestRoundArraysLikeFloat32(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 10_000 {
		f := r.NormFloat64() * math.Pow10(r.IntN(90)-48)
		got, ok := value.Float32.RoundArrays(append(value.AppendFloat([]byte("["), f), ']'))
		rounded, _ := strconv.ParseFloat(string(value.Inside(got)), 32)
		if ok != (math.Abs(f) <= math.MaxFloat32) || ok && float32(rounded) != float32(f) {
			t.Fatalf("%v: got %s, %v", f, got, ok)
		}
	}
}
