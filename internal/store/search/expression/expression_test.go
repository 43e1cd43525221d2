package expression_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/search/expression"
)

type row []expression.Value

func (r row) Value(column int) (expression.Value, error) { return r[column], nil }
func (row) Charge(int) error                             { return nil }

var (
	names  = []string{"n", "s", "gone", "a-b", "t", "long"}
	values = row{
		expression.Number(7), expression.String("Grüße"),
		{},
		expression.String("12"),
		expression.Number(1709647629), // Tuesday, 2024-03-05 14:07:09
		expression.String(strings.Repeat("a", 1<<20)),
	}
)

func evaluate(text string) (expression.Value, error) {
	e, err := expression.Compile(text, map[string][]byte{"p": []byte("5")}, func(name string) (int, error) {
		if i := slices.Index(names, name); i >= 0 {
			return i, nil
		}
		return 0, errors.New("unknown property")
	})
	if err != nil {
		return expression.Value{}, err
	}
	return e(values)
}

func show(v expression.Value) string {
	switch v.Kind() {
	case expression.KindNull:
		return "null"
	case expression.KindList:
		var items []string
		for item := range v.Items {
			items = append(items, show(item))
		}
		return "[" + strings.Join(items, "|") + "]"
	}
	return v.Text()
}

var examples = [][2]string{
	{"1+2*3^2", "19"},
	{"2^3^2", "512"},
	{"10-3 -2", "5"},
	{"-2^2", "4"},
	{"2^-1", "0.5"},
	{"-@n%4", "-3"},
	{"7.5 % 2", "1.5"},
	{"1/3", "0.333333333333"},
	{"2^62", "4611686018427387904"},
	{"2^63", "9.22337203685e+18"},
	{"1e-5", "1e-05"},
	{"1234567890123.5", "1.23456789012e+12"},
	{"0*-1", "0"},
	{"1/0", "inf"},
	{"0/0", "nan"},
	{"-inf", "-inf"},
	{"1e999", "inf"},
	{`@a\-b + $p + ''`, "17"},
	{`'it\'s \\ \d'`, `it's \ \d`},

	{"'10' < '9'", "1"},
	{"'10' < 9", "0"},
	{"'x' == 0", "0"},
	{"'7.0' == @n", "1"},
	{"NULL == NULL", "1"},
	{"NULL < -inf", "1"},
	{"0/0 >= 1", "0"},
	{"1 || 0 && 0", "1"},
	{"!@n == 3 && 2", "1"},
	{"!'0'", "0"},
	{"exists(@gone) && @gone > 1", "0"},
	{"5 || @gone", "1"},
	{"EXISTS( @n )", "1"},
	{"exists(@n + 1)", "1"},
	{"case(exists(@gone), @gone, 'no')", "no"},
	{"case(@n, 1, @gone)", "1"},

	{"abs(-2) + ceil(0.1) + floor(-0.1) + sqrt(9) + log2(8) + log(exp(2))", "10"},
	{"abs('x')", "nan"},
	{"upper(@s)", "GRüßE"},
	{"lower('@AZ[')", "@az["},
	{"lower(1)", "null"},
	{"strlen(@s)", "7"},
	{"substr('abcde', 1, 2)", "bc"},
	{"substr('abcde', -3, -1)", "cd"},
	{"substr('abc', -4, 9)", ""},
	{"contains('abababa', 'aba')", "3"},
	{"contains('aaab', 'aab')", "1"},
	{"contains('ü', '')", "3"},
	{"startswith(@s, 'Gr')", "1"},
	{"format('%s%% %s %s', 1.5, 'x', NULL)", "1.5% x (null)"},
	{"split(' a b ,, ,c')", "[a b|c]"},
	{"split('-a;b:-', ';:', '-')", "[a|b]"},
	{"split('')", "[]"},
	{"to_number('1e3')", "1000"},
	{"strlen(to_str(0.25))", "4"},

	{"timefmt(@t)", "2024-03-05T14:07:09Z"},
	{"timefmt(minute(@t))", "2024-03-05T14:07:00Z"},
	{"timefmt(hour(@t))", "2024-03-05T14:00:00Z"},
	{"timefmt(day(@t))", "2024-03-05T00:00:00Z"},
	{"timefmt(month(@t))", "2024-03-01T00:00:00Z"},
	{"year(@t)", "2024"},
	{"monthofyear(@t)", "2"},
	{"dayofyear(@t)", "64"},
	{"dayofmonth(@t)", "5"},
	{"dayofweek(@t)", "2"},
	{"day(-1)", "null"},
	{"timefmt(inf)", "null"},
	{"timefmt(@t, '%^a|%^c|%#Z|%#p|%#b|%^P')", "TUE|TUE MAR  5 14:07:09 2024|gmt|pm|MAR|pm"},
	{"timefmt(@t, '%6Y|%_4d|%1d|%3e|%8A|%08A|%^4b|%10T|%_Od|%5')", "002024|   5|05|  5| Tuesday|0Tuesday| MAR|  14:07:09| 5|%5"},
	{"timefmt(@t, '%99999999999999999999d')", "null"},
	{"timefmt(@t, '%c|%r|%x')", "Tue Mar  5 14:07:09 2024|02:07:09 PM|03/05/24"},
	{"timefmt(@t, '%-d %j %U %W %G-%V-%u %z %% %q')", "5 065 09 10 2024-10-2 +0000 % %q"},
	{"parsetime('1 JAN 70 rest', '%d %b %y')", "0"},
	{"parsetime('13', '%m')", "null"},

	{"geodistance('0,0', '1, 0')", "111226.3"},
	{"geodistance(0, 0, '0 1')", "111226.3"},
	{"geodistance(0, 0, 0, 0)", "0"},
	{"geodistance('x', '0,0')", "nan"},
}

func TestValues(t *testing.T) {
	large := [][2]string{
		{strings.Repeat("1+", 50000) + "1", "50001"},
		{"contains(@long, substr(@long, 0, 2^19))", "524289"},
	}
	for _, c := range slices.Concat(examples, large) {
		if got, err := evaluate(c[0]); err != nil || show(got) != c[1] {
			t.Errorf("%.80s: got %q, %v, want %q", c[0], show(got), err, c[1])
		}
	}
}

func TestErrors(t *testing.T) {
	for _, c := range [][2]string{
		{"", "offset 0"},
		{"1 2", "offset 2 near '2'"},
		{"(1", "Syntax"},
		{"'a", "Syntax"},
		{"1.2.3", "Syntax"},
		{"abs(1,)", "Syntax"},
		{"n", "Unknown symbol"},
		{"f()", "Unknown function"},
		{"abs()", "number of arguments"},
		{"exists(@x)", "unknown property"},
		{"$q", "No such parameter"},
		{"@gone", "`gone`"},
		{"@s+1", "convert"},
		{"@s<1", "convert"},
		{"strlen(1)", "a string"},
		{"substr(@s,'1',1)", "a number"},
		{"format('%')", "specifier"},
		{"format('%s')", "Not enough"},
		{"matched_terms()", "matched_terms is not supported"},
		{strings.Repeat("(", 1e5), "nested"},
		{strings.Repeat("!", 1e5), "nested"},
		{strings.Repeat("-", 1e5), "nested"},
		{strings.Repeat("1^", 1e5), "nested"},
		{strings.Repeat("abs(", 1e5), "nested"},
		{strings.Repeat("1", expression.MaxTextBytes+1), "longer"},
		{"format('" + strings.Repeat("%s", 1e4) + "'" + strings.Repeat(",@long", 1e4) + ")", "64 MiB"},
	} {
		if _, err := evaluate(c[0]); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%.80s: got %v, want %q", c[0], err, c[1])
		}
	}
}

func TestParseTimeInvertsTimeFormat(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, pattern := range []string{
		"%FT%T%z", "%c %Z", "%D %r", "%s", "%Y%m%d%H%M%S", "%C%y %j %X",
		"%Y %U %a %T", "%Y %W %u %T", "%A %B %e %Y%%%T",
	} {
		for range 300 {
			want := strconv.FormatInt(random.Int64N(3e9), 10)
			text := "parsetime(timefmt(" + want + ",'" + pattern + "'),'" + pattern + "')"
			if got, err := evaluate(text); show(got) != want {
				t.Fatalf("%s: got %s, %v", text, show(got), err)
			}
		}
	}
}

func TestEqualNumbersAreIdentical(t *testing.T) {
	for _, n := range []float64{0, math.NaN()} {
		if expression.Number(n) != expression.Number(math.Copysign(n, -1)) {
			t.Errorf("%v keeps its sign", n)
		}
	}
}

// checkText verifies that a text is either rejected, or yields a value that survives encoding.
func checkText(t *testing.T, text string) {
	v, err := evaluate(text)
	if err != nil {
		return
	}
	d := codec.Decoder{Data: v.Append(nil)}
	if v.Kind() == expression.KindMissing || expression.Decode(&d) != v || d.Failed || len(d.Data) > 0 {
		t.Fatalf("%q: the value %v is missing or changed by encoding", text, v)
	}
}

func TestSplicedExpressions(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 50000 {
		a, b := examples[random.IntN(len(examples))][0], examples[random.IntN(len(examples))][0]
		i := random.IntN(len(a))
		if random.IntN(2) == 0 {
			b = string([]byte{byte(random.IntN(140))})
		}
		checkText(t, a[:i]+b+a[min(len(a), i+random.IntN(3)):])
	}
}

func FuzzExpression(f *testing.F) {
	for _, c := range examples {
		f.Add(c[0])
	}
	f.Fuzz(checkText)
}
