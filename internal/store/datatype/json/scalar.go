package json

import (
	"bytes"
	"math"
	"math/big"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/datatype/json/document"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
	"github.com/katakv/katakv/internal/store/syntax"
)

var _ = commands.Add(&command.Spec{
	Name: "json.toggle", Syntax: "key path", Arity: 3, Flags: command.SpecWrite, Since: "2.0.0",
	Complexity: perMatch, Exec: writing("json.toggle", toggle), Summary: "Negates the booleans at a path",
})

// toggle implements JSON.TOGGLE: it negates the booleans at a path. It returns the new values as 1 or 0 for a JSONPath,
// and as the text "true" or "false" for a legacy path (one that does not begin with $).
func toggle(c call) command.Reply {
	path := c.path(2)
	return c.update(path, value.Boolean, func(n *document.Node) command.Reply {
		result := string(n.Text()) != "true"
		if n.Set(strconv.AppendBool(nil, result)); path.IsLegacy() {
			return command.BulkReply(n.Text())
		}
		return command.FlagReply(result)
	})
}

var _ = commands.Add(&command.Spec{
	Name: "json.strappend", Syntax: "key [path] value", Arity: -3, Flags: grows, Since: "1.0.0", Complexity: perMatch,
	Exec: writing("json.strappend", stringAppend), Summary: "Appends a JSON string to the strings at a path",
})

// stringAppend implements JSON.STRAPPEND: it appends a JSON string to each string at a path, by default the root, and
// returns the new lengths. The argument's type is checked only when there is a string to append to.
func stringAppend(c call) command.Reply {
	path, valueAt := defaultPath, 2
	if len(c.args) > 3 {
		path, valueAt = c.path(2), 3
	}
	text := c.value(valueAt)
	return c.update(path, value.String, func(n *document.Node) command.Reply {
		if kind := value.KindOf(text); kind != value.String {
			return c.fail(errWrongKind(value.String, kind))
		}
		n.AppendString(text)
		return lengthReply(n)
	})
}

// arithmetic is an operation on two numbers. The result is an integer if both are.
type arithmetic struct {
	integers func(a, b int64) (result int64, fits bool)
	// large is for integers beyond int64. It returns nil if the result is no integer, or certainly too large.
	large  func(a, b *big.Int) *big.Int
	floats func(a, b float64) float64
}

var _ = commands.Add(
	arithmeticSpec("json.numincrby", "Adds to the numbers at a path",
		arithmetic{datatype.CheckedAdd, addLarge, func(a, b float64) float64 { return a + b }}),
	arithmeticSpec("json.nummultby", "Multiplies the numbers at a path",
		arithmetic{multiply, multiplyLarge, func(a, b float64) float64 { return a * b }}),
	arithmeticSpec("json.numpowby", "Raises the numbers at a path to a power", arithmetic{power, powerLarge, math.Pow}),
)

func arithmeticSpec(name, summary string, op arithmetic) *command.Spec {
	return &command.Spec{
		Name: name, Syntax: "key path value", Arity: 4, Flags: command.SpecWrite, Since: "1.0.0",
		Complexity: perMatch, Exec: writing(name, op.exec), Summary: summary,
	}
}

// exec implements JSON.NUMINCRBY, JSON.NUMMULTBY and JSON.NUMPOWBY: it applies the operation to each number at a path.
// The shard does not know the client's protocol, so it builds both replies. RESP3 gets an array of the results. RESP2
// gets JSON text: an array for a JSONPath, and the last result for a legacy path (one that does not begin with $).
func (op arithmetic) exec(c call) command.Reply {
	path, operand := c.path(2), c.value(3)
	all, last := append(make([]byte, 0, 24), '['), []byte(nil)
	numbers := c.each(c.matches(path), func(n *document.Node) command.Reply {
		if !n.Kind().IsNumber() {
			all = append(all, "null,"...)
			return command.Reply{}
		}
		result, err := op.apply(n.Text(), operand)
		if err != nil {
			return c.fail(err)
		}
		n.Set(result)
		all, last = append(append(all, result...), ','), result
		return numberReply(result)
	})
	text := command.BulkReply(last)
	if !path.IsLegacy() {
		text.Bulk = append(bytes.TrimSuffix(all, []byte(",")), ']')
	} else if last == nil {
		text = command.ErrorReply(errNoPath(path, notOfKind[value.Float]))
	}
	return command.ProtocolReply(text, numbers)
}

// apply computes the operation on two JSON numbers, and returns the result as JSON text. Two integers give an integer
// if the result fits into an int64 or a uint64. If it does not, two int64 operands are an overflow error. All other
// cases use floating point.
func (op arithmetic) apply(number, operand []byte) ([]byte, *katakv.Error) {
	if !value.KindOf(operand).IsNumber() {
		return nil, syntax.Invalidf("bad input number")
	}
	a, b := value.ParseNumber(number), value.ParseNumber(operand)
	if a.IsInt && b.IsInt {
		if result, fits := op.integers(a.Int, b.Int); fits {
			return strconv.AppendInt(nil, result, 10), nil
		}
	}
	// JSON integers reach up to the largest uint64, so an operand or the result may be valid without fitting an int64.
	if value.KindOf(number) == value.Integer && value.KindOf(operand) == value.Integer {
		x, _ := new(big.Int).SetString(string(number), 10)
		y, _ := new(big.Int).SetString(string(operand), 10)
		if result := op.large(x, y); result != nil && (result.IsInt64() || result.IsUint64()) {
			return result.Append(nil, 10), nil
		}
	}
	if a.IsInt && b.IsInt {
		return nil, syntax.Invalidf("numeric overflow")
	}
	result := op.floats(a.Float, b.Float)
	if math.IsInf(result, 0) || math.IsNaN(result) {
		return nil, syntax.Invalidf("result is not a number")
	}
	return value.AppendFloat(nil, result), nil
}

func addLarge(a, b *big.Int) *big.Int      { return a.Add(a, b) }
func multiplyLarge(a, b *big.Int) *big.Int { return a.Mul(a, b) }

func powerLarge(base, exponent *big.Int) *big.Int {
	if exponent.Sign() < 0 || exponent.Cmp(big.NewInt(64)) >= 0 {
		return nil
	}
	return base.Exp(base, exponent, nil)
}

func multiply(a, b int64) (int64, bool) {
	return a * b, a == 0 || a*b/a == b && (a != -1 || b != math.MinInt64)
}

// power raises base to exponent for JSON.NUMPOWBY. fits is false if the exponent is negative or the result overflows.
func power(base, exponent int64) (result int64, fits bool) {
	// From 64 on, only the bases -1, 0 and 1 do not overflow, and only the parity of the exponent matters.
	result, fits = 1, exponent >= 0
	for n := min(exponent, 64+exponent%2); n > 0 && fits; n-- {
		result, fits = multiply(result, base)
	}
	return result, fits
}
