package expression

import (
	"errors"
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

// operators are tried in order, so a symbol such as <= comes before its prefix <.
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
	{"/", precedenceProduct, arithmetic(func(a, b float64) float64 { return a / b })},
	{"%", precedenceProduct, arithmetic(math.Mod)},
	{"^", precedencePower, arithmetic(math.Pow)},
}

var errNotNumeric = syntax.Invalidf("Could not convert value to a number")

// numbers converts the operands of an arithmetic operator or a numeric comparison. Each must be a number or a numeric
// string.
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

// chain compiles a sequence of binary operators, which are applied from left to right, beginning with the operand
// first. lenient is for the FILTER of an index: a comparison or a logical operand that depends on a missing property is
// then false instead of an error.
func chain(first Expression, links []link, lenient bool) Expression {
	if len(links) == 0 {
		return first
	}
	return func(row Row) (Value, error) {
		left, err := first(row)
		for _, l := range links {
			forgives := lenient && l.precedence <= precedenceComparison
			if forgives && isMissing(err) {
				// A comparison is false as a whole. A logical operator goes by its other operand, with this one false.
				if left, err = Boolean(false), nil; l.precedence == precedenceComparison {
					continue
				}
			}
			// The loop continues, because a later comparison or logical operator may still forgive the error.
			if err != nil {
				continue
			}
			if left, err = l.evaluate(row, left); forgives && isMissing(err) {
				left, err = Boolean(false), nil
			}
		}
		return left, err
	}
}

// evaluate applies a binary operator to left and to its right operand for a row. The operators || and && short-circuit:
// they evaluate the right operand only if it decides the result.
func (l link) evaluate(row Row, left Value) (Value, error) {
	if l.precedence == precedenceOr && left.True() || l.precedence == precedenceAnd && !left.True() {
		return Boolean(left.True()), nil
	}
	right, err := l.operand(row)
	if err != nil {
		return left, err
	}
	return l.apply(left, right)
}

// errMissing is the error for a missing property in a lenient expression.
var errMissing = errors.New("a property is missing")

func isMissing(err error) bool { return errors.Is(err, errMissing) }

func constant(v Value) Expression { return func(Row) (Value, error) { return v, nil } }

// choose returns the conditional expression for case(condition, then, otherwise) and for the operator !. It evaluates
// only the selected branch, so the other may read a property that the row lacks.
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

// required returns the expression for @name, which reads a column that the row must have. A missing value is an error
// for the client. With lenient, which is for the FILTER of an index, it is errMissing instead, which an enclosing
// comparison or logical operator turns into false.
func required(name string, column int, lenient bool) Expression {
	return func(row Row) (Value, error) {
		switch v, err := row.Value(column); {
		case err != nil || v.kind != KindMissing:
			return v, err
		case lenient:
			return v, errMissing
		default:
			return v, syntax.Invalidf(
				"Could not find the value for property `%s`; test it with exists() first", echo(name))
		}
	}
}

// present is exists(@property), the only place where a property may be missing.
func present(column int) Expression {
	return func(row Row) (Value, error) {
		v, err := row.Value(column)
		return Boolean(v.Exists()), err
	}
}
