package expression

import (
	"math"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/geo"
	"github.com/katakv/katakv/internal/store/syntax"
)

type function struct {
	minArgs, maxArgs int
	// kinds has a letter for each leading argument: s for a string, n for a number, or a dot for any kind.
	kinds string
	run   func(args []Value) (Value, error)
}

var functions = map[string]function{
	"abs":   mathFunction(math.Abs),
	"ceil":  mathFunction(math.Ceil),
	"exp":   mathFunction(math.Exp),
	"floor": mathFunction(math.Floor),
	"log":   mathFunction(math.Log),
	"log2":  mathFunction(math.Log2),
	"sqrt":  mathFunction(math.Sqrt),

	"contains":   {2, 2, "ss", contains},
	"format":     {1, math.MaxInt, "s", format},
	"lower":      caseFunction('A', 'a'),
	"split":      {1, 3, "sss", split},
	"startswith": {2, 2, "ss", startsWith},
	"strlen":     unary("s", func(v Value) Value { return Number(float64(len(v.text))) }),
	"substr":     {3, 3, "snn", substring},
	"upper":      caseFunction('a', 'A'),

	"day":         dateFunction(func(t time.Time) int64 { return t.Truncate(day).Unix() }),
	"dayofmonth":  dateFunction(time.Time.Day),
	"dayofweek":   dateFunction(time.Time.Weekday),
	"dayofyear":   dateFunction(func(t time.Time) int { return t.YearDay() - 1 }),
	"hour":        dateFunction(func(t time.Time) int64 { return t.Truncate(time.Hour).Unix() }),
	"minute":      dateFunction(func(t time.Time) int64 { return t.Truncate(time.Minute).Unix() }),
	"month":       dateFunction(func(t time.Time) int64 { return t.Truncate(day).AddDate(0, 0, 1-t.Day()).Unix() }),
	"monthofyear": dateFunction(func(t time.Time) time.Month { return t.Month() - 1 }),
	"parsetime":   {2, 2, "ss", parseTime},
	"timefmt":     {1, 2, ".s", formatTime},
	"year":        dateFunction(time.Time.Year),

	"case":        {minArgs: 3, maxArgs: 3},
	"exists":      unary(".", func(v Value) Value { return Boolean(v.Exists()) }),
	"geodistance": {2, 4, "", geoDistance},
	"to_number":   {1, 1, "", func(args []Value) (Value, error) { return minus.apply(args[0], Number(0)) }},
	"to_str":      unary(".", func(v Value) Value { return String(v.Text()) }),
}

// call compiles a call of a built-in function in an APPLY or FILTER expression. The name and the number of arguments
// are checked now, and the types of the arguments for each row. A string result is charged to the row's memory limit.
func call(name string, args []Expression) (Expression, error) {
	f, known := functions[name]
	switch {
	case name == "matched_terms":
		return nil, katakv.Errorf(katakv.CodeUnsupported, "the function matched_terms is not supported")
	case !known:
		return nil, syntax.Invalidf("Unknown function name '%s'", echo(name))
	case len(args) < f.minArgs || len(args) > f.maxArgs:
		return nil, syntax.Invalidf("wrong number of arguments for function '%s'", name)
	case name == "case":
		// Unlike other functions, case evaluates only the selected branch.
		return choose(args[0], args[1], args[2]), nil
	}
	return func(row Row) (v Value, err error) {
		values := make([]Value, len(args))
		for i, arg := range args {
			switch v, err = arg(row); {
			case err != nil:
				return v, err
			case i >= len(f.kinds):
			case f.kinds[i] == 's' && v.kind != KindString:
				return v, syntax.Invalidf("Invalid type for argument %d of function '%s': expected a string", i+1, name)
			case f.kinds[i] == 'n' && v.kind != KindNumber:
				return v, syntax.Invalidf("Invalid type for argument %d of function '%s': expected a number", i+1, name)
			}
			values[i] = v
		}
		if v, err = f.run(values); err != nil {
			return v, err
		}
		return v, row.Charge(len(v.text))
	}, nil
}

func unary(kind string, f func(Value) Value) function {
	return function{1, 1, kind, func(args []Value) (Value, error) { return f(args[0]), nil }}
}

// mathFunction makes an expression function, such as sqrt, from f. It takes one argument of any kind ("."), and yields
// NaN unless that is a number or a numeric string.
func mathFunction(f func(float64) float64) function {
	return unary(".", func(v Value) Value {
		if n, ok := v.Float(); ok {
			return Number(f(n))
		}
		return Number(math.NaN())
	})
}

// optional returns the string argument i, or its default.
func optional(args []Value, i int, otherwise string) string {
	if i < len(args) {
		return args[i].text
	}
	return otherwise
}

// geoDistance is the expression function geodistance. It returns the meters between two positions, rounded to
// centimeters, or NaN for invalid arguments. Each position is a longitude and a latitude: two arguments, or one string
// with a comma or space between them.
func geoDistance(args []Value) (Value, error) {
	var degrees []float64
	for _, arg := range args {
		parts := []Value{arg}
		if i := strings.IndexAny(arg.text, ", "); i > 0 && arg.kind == KindString {
			parts = []Value{String(arg.text[:i]), String(arg.text[i+1:])}
		}
		for _, part := range parts {
			n, ok := part.Float()
			if !ok || math.IsInf(n, 0) || math.IsNaN(n) {
				return Number(math.NaN()), nil
			}
			degrees = append(degrees, n)
		}
	}
	if len(degrees) != 4 {
		return Number(math.NaN()), nil
	}
	meters := geo.Distance(geo.Position{Longitude: degrees[0], Latitude: degrees[1]},
		geo.Position{Longitude: degrees[2], Latitude: degrees[3]})
	return Number(math.Round(meters*100) / 100), nil
}
