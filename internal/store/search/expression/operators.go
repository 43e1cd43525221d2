package expression

import (
	"math"

	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	precedenceOr = iota
	precedenceAnd
	precedenceComparison
	precedenceSum
	precedenceProduct
	precedencePower
	precedenceSign
)

type operation func(a, b Value) (Value, error)

type operator struct {
	symbol     string
	precedence int
	apply      operation
}

var minus = operator{"-", precedenceSum, arithmetic(func(a, b float64) float64 { return a - b })}

// operators has each symbol before its prefixes.
var operators = []operator{
	{"||", precedenceOr, func(a, b Value) (Value, error) { return Boolean(a.True() || b.True()), nil }},
	{"&&", precedenceAnd, func(a, b Value) (Value, error) { return Boolean(a.True() && b.True()), nil }},
	{"==", precedenceComparison, func(a, b Value) (Value, error) { return Boolean(equal(a, b)), nil }},
	{"!=", precedenceComparison, func(a, b Value) (Value, error) { return Boolean(!equal(a, b)), nil }},
	{"<=", precedenceComparison, comparison(func(a, b float64) bool { return a <= b })},
	{">=", precedenceComparison, comparison(func(a, b float64) bool { return a >= b })},
	{"<", precedenceComparison, comparison(func(a, b float64) bool { return a < b })},
	{">", precedenceComparison, comparison(func(a, b float64) bool { return a > b })},
	{"+", precedenceSum, arithmetic(func(a, b float64) float64 { return a + b })},
	minus,
	{"*", precedenceProduct, arithmetic(func(a, b float64) float64 { return a * b })},
	{"/", precedenceProduct, arithmetic(divide)},
	{"%", precedenceProduct, arithmetic(math.Mod)},
	{"^", precedencePower, arithmetic(math.Pow)},
}

var errNotNumeric = syntax.Invalidf("Could not convert value to a number")

func numbers(a, b Value) (x, y float64, err error) {
	x, okX := a.Float()
	y, okY := b.Float()
	if !okX || !okY {
		return 0, 0, errNotNumeric
	}
	return x, y, nil
}

func arithmetic(f func(a, b float64) float64) operation {
	return func(a, b Value) (Value, error) {
		x, y, err := numbers(a, b)
		return Number(f(x, y)), err
	}
}

// divide yields NaN for every division by zero, as Redis Stack does.
func divide(a, b float64) float64 {
	if b == 0 {
		return math.NaN()
	}
	return a / b
}

// comparands returns two numbers that compare as a and b do. A value is converted if the other one is a number.
func comparands(a, b Value) (x, y float64, err error) {
	if a.Exists() && b.Exists() && (a.kind == KindNumber || b.kind == KindNumber) {
		return numbers(a, b)
	}
	return float64(Order(a, b)), 0, nil
}

func equal(a, b Value) bool {
	x, y, err := comparands(a, b)
	return err == nil && x == y
}

func comparison(holds func(a, b float64) bool) operation {
	return func(a, b Value) (Value, error) {
		x, y, err := comparands(a, b)
		return Boolean(holds(x, y)), err
	}
}

// link is an operator with its right operand.
type link struct {
	*operator
	operand Expression
}

// chain applies operators from left to right.
func chain(first Expression, links []link) Expression {
	if len(links) == 0 {
		return first
	}
	return func(row Row) (Value, error) {
		left, err := first(row)
		for i := 0; i < len(links) && err == nil; i++ {
			var right Value
			l := links[i]
			if l.precedence == precedenceOr && left.True() || l.precedence == precedenceAnd && !left.True() {
				left = Boolean(left.True())
			} else if right, err = l.operand(row); err == nil {
				left, err = l.apply(left, right)
			}
		}
		return left, err
	}
}

func constant(v Value) Expression { return func(Row) (Value, error) { return v, nil } }

// choose evaluates only the branch that the condition selects.
func choose(condition, then, otherwise Expression) Expression {
	return func(row Row) (Value, error) {
		switch v, err := condition(row); {
		case err != nil:
			return v, err
		case v.True():
			return then(row)
		}
		return otherwise(row)
	}
}

// required reads a property that the row must have.
func required(name string, column int) Expression {
	return func(row Row) (Value, error) {
		v, err := row.Value(column)
		if err == nil && v.kind == KindMissing {
			err = syntax.Invalidf("Could not find the value for property `%s`; test it with exists() first", echo(name))
		}
		return v, err
	}
}

// present is exists(@property), the only place where a property may be missing.
func present(column int) Expression {
	return func(row Row) (Value, error) {
		v, err := row.Value(column)
		return Boolean(v.Exists()), err
	}
}
