package lua

import (
	"fmt"
	"math"
	"strconv"
)

// Value is any Lua value; the zero value is nil.
type Value struct {
	// ref is nil, a bool, numberMark, *str, *Table, *Function, *coroutine or *Mark. On the stack it can also be a
	// *cell.
	ref any
	num float64
}

// numberMark as ref says that the value is the number in num.
type numberMark struct{}

// str is a string. Its hash is computed when it is first needed.
type str struct {
	text   string
	hash   uint32
	hashed bool
	origin stringOrigin
	mark   mark
}

// stringOrigin says whose memory the text of a string is.
type stringOrigin uint8

const (
	uncounted stringOrigin = iota // not that of a run, as for a constant
	allocated
	sliced // that of a longer text
)

// Mark is a value that equals only itself. Scripts see it as a light userdata, for which tostring returns Text.
type Mark struct{ Text string }

// MarkValue returns a mark as a value.
func MarkValue(m *Mark) Value { return Value{ref: m} }

// IsMark reports whether v is a mark.
func (v Value) IsMark(m *Mark) bool { return v.ref == any(m) }

// cell holds a captured variable, which several functions share.
type cell struct{ value Value }

// Nil is the value nil.
var Nil = Value{}

// Number returns a number as a value.
func Number(n float64) Value { return Value{numberMark{}, n} }

// Int returns an integer as a value.
func Int(n int) Value { return Number(float64(n)) }

// Bool returns a boolean as a value.
func Bool(b bool) Value { return Value{ref: b} }

// String returns a string as a value, without counting its memory; see [State.String].
func String(text string) Value { return Value{ref: &str{text: text}} }

// Constant returns a string whose hash is already computed, so that goroutines may share it. Its memory is not counted.
func Constant(text string) Value { return constant(text) }

func constant(text string) Value {
	return Value{ref: &str{text: text, hash: hashOf(text), hashed: true}}
}

// IsNil reports whether v is nil.
func (v Value) IsNil() bool { return v.ref == nil }

// isTrue reports whether v counts as true in a condition.
func (v Value) isTrue() bool {
	if b, ok := v.ref.(bool); ok {
		return b
	}
	return v.ref != nil
}

// AsBool returns v if it is a boolean.
func (v Value) AsBool() (b, ok bool) { b, ok = v.ref.(bool); return b, ok }

// AsNumber returns v if it is a number.
func (v Value) AsNumber() (float64, bool) { _, ok := v.ref.(numberMark); return v.num, ok }

// AsString returns v if it is a string.
func (v Value) AsString() (string, bool) {
	if s, ok := v.ref.(*str); ok {
		return s.text, true
	}
	return "", false
}

// AsTable returns v if it is a table, else nil.
func (v Value) AsTable() *Table { t, _ := v.ref.(*Table); return t }

// AsFunction returns v if it is a function, else nil.
func (v Value) AsFunction() *Function { f, _ := v.ref.(*Function); return f }

// Type returns the name of v's type.
func (v Value) Type() string {
	switch v.ref.(type) {
	case nil:
		return "nil"
	case bool:
		return "boolean"
	case numberMark:
		return "number"
	case *str:
		return "string"
	case *Table:
		return "table"
	case *Function:
		return "function"
	case *coroutine:
		return "thread"
	}
	return "userdata"
}

// ToNumber returns v as a number, if it is one or a string that contains one.
func (v Value) ToNumber() (float64, bool) {
	switch x := v.ref.(type) {
	case numberMark:
		return v.num, true
	case *str:
		return parseNumber(x.text)
	}
	return 0, false
}

// ToText returns v as text, if it is a string or a number.
func (v Value) ToText() (string, bool) {
	switch x := v.ref.(type) {
	case numberMark:
		return FormatNumber(v.num), true
	case *str:
		return x.text, true
	}
	return "", false
}

// equal reports whether two Lua values are equal without metamethods, as rawequal does. Strings are not interned, so
// they are compared by content. Tables and functions are compared by identity.
func (v Value) equal(b Value) bool {
	switch x := v.ref.(type) {
	case numberMark:
		_, ok := b.ref.(numberMark)
		return ok && v.num == b.num
	case *str:
		y, ok := b.ref.(*str)
		return ok && (x == y || x.text == y.text)
	}
	return v.ref == b.ref
}

// maxPlainInteger is the bound below which integers have at most 14 digits, so that FormatNumber can write all of them.
const maxPlainInteger = 1e14

// FormatNumber formats a number as Lua does, with up to 14 significant digits.
func FormatNumber(n float64) string { return FormatDigits(n, 14) }

// FormatDigits formats a number for scripts with up to the given number of significant digits, as C's "%.*g" does,
// including its spelling of infinity and NaN. Integers of up to 14 digits take a faster path, except for -0, which must
// keep its sign.
func FormatDigits(n float64, digits int) string {
	switch {
	case digits >= 14 && n == math.Trunc(n) && math.Abs(n) < maxPlainInteger && (n != 0 || !math.Signbit(n)):
		return strconv.FormatInt(int64(n), 10)
	case math.IsNaN(n) && math.Signbit(n):
		return "-nan"
	case math.IsNaN(n):
		return "nan"
	case math.IsInf(n, 1):
		return "inf"
	case math.IsInf(n, -1):
		return "-inf"
	}
	return strconv.FormatFloat(n, 'g', digits, 64)
}

// baseAddress is the base of the addresses that tostring shows. Real addresses would differ between nodes; these are as
// long as those of Lua.
const baseAddress = 0x7f0000000000

// describe returns the text of Lua's tostring for a value without a __tostring metamethod. Tables, functions and
// coroutines show made-up addresses, from their ids or names. Real addresses would make a script's result differ
// between nodes.
func (v Value) describe() string {
	switch x := v.ref.(type) {
	case nil:
		return "nil"
	case bool:
		return strconv.FormatBool(x)
	case *Table:
		return fmt.Sprintf("table: %#x", baseAddress+uint64(x.id))
	case *Function:
		if x.native != nil {
			return fmt.Sprintf("function: %#x", baseAddress+uint64(hashOf(x.name)))
		}
		return fmt.Sprintf("function: %#x", baseAddress+uint64(x.id))
	case *coroutine:
		return fmt.Sprintf("thread: %#x", baseAddress+uint64(x.id))
	case *Mark:
		return x.Text
	}
	text, _ := v.ToText()
	return text
}
