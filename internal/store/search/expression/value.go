package expression

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/base/cast"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Kind is the type of a value.
type Kind uint8

// The kinds, in sort order. Their numbers are sent between nodes.
const (
	KindMissing Kind = iota // a property that the row lacks
	KindNull
	KindNumber
	KindString
	KindList
)

// Value is the value of a property. The zero value is missing. Each value has one representation, so values can be
// compared with == and used as map keys.
type Value struct {
	kind Kind
	bits uint64 // of a number
	text string // a string, or the encoded items of a list
}

// Null returns the null value.
func Null() Value { return Value{kind: KindNull} }

// Number returns a numeric value. Negative zero becomes zero, and all NaNs become one, so that equal values have equal
// bits and fall into the same group or map entry.
func Number(n float64) Value {
	if n == 0 {
		n = 0
	} else if math.IsNaN(n) {
		n = math.NaN()
	}
	return Value{kind: KindNumber, bits: math.Float64bits(n)}
}

// String returns a string.
func String(s string) Value { return Value{kind: KindString, text: s} }

// List returns a list. The items must not be lists.
func List(items iter.Seq[Value]) Value {
	var encoded []byte
	for item := range items {
		encoded = item.Append(encoded)
	}
	return Value{kind: KindList, text: string(encoded)}
}

// Boolean returns 1 or 0.
func Boolean(yes bool) Value {
	if yes {
		return Number(1)
	}
	return Number(0)
}

// Kind returns the value's type.
func (v Value) Kind() Kind { return v.kind }

// Exists reports whether the value is neither missing nor null.
func (v Value) Exists() bool { return v.kind > KindNull }

// True reports whether the value exists, and is neither zero nor empty.
func (v Value) True() bool { return v.bits != 0 || v.text != "" }

// Bytes returns how much memory the value takes.
func (v Value) Bytes() int { return 32 + len(v.text) }

func (v Value) number() float64 { return math.Float64frombits(v.bits) }

// Float converts a number or a numeric string. As in Redis, the empty string is zero.
func (v Value) Float() (float64, bool) {
	if v.kind != KindString {
		return v.number(), v.kind == KindNumber
	}
	if v.text == "" {
		return 0, true
	}
	return syntax.ParseDouble([]byte(strings.TrimLeft(v.text, spaces)))
}

// Text returns a string, or a number in Redis's format: integers in full, others with 12 digits. It is empty for
// other kinds.
func (v Value) Text() string {
	switch n := v.number(); {
	case v.kind == KindString:
		return v.text
	case v.kind != KindNumber:
		return ""
	case float64(cast.Int64(n)) == n:
		return strconv.FormatInt(int64(n), 10)
	case math.IsInf(n, 1):
		return "inf"
	default:
		return strings.ToLower(strconv.FormatFloat(n, 'g', 12, 64))
	}
}

// Rounded reports whether v is a number that [Value.Text] may show with fewer digits than its source had: an integer
// too large for a float64 to hold exactly, or a fraction that needs more than 12 digits. The reply of an aggregation
// then shows the stored text instead.
func (v Value) Rounded() bool {
	const exactIntegers = 1 << 53
	n := v.number()
	if v.kind != KindNumber || math.IsInf(n, 0) || math.IsNaN(n) {
		return false
	}
	if n == math.Trunc(n) {
		return math.Abs(n) >= exactIntegers
	}
	shown, _ := strconv.ParseFloat(v.Text(), 64)
	return shown != n
}

// Items yields the items of a list, or else the value itself, so that groups and reducers treat single and multiple
// values alike. A list keeps its items encoded, and they are never lists themselves.
func (v Value) Items(yield func(Value) bool) {
	if v.kind != KindList {
		yield(v)
		return
	}
	for d := (codec.Decoder{Data: []byte(v.text)}); len(d.Data) > 0; {
		if !yield(decode(&d, KindString)) {
			return
		}
	}
}

// Order is a total order of values: by kind, then by content. NaN is the lowest number.
func Order(a, b Value) int {
	switch {
	case a.kind != b.kind:
		return cmp.Compare(a.kind, b.kind)
	case a.kind == KindNumber:
		return cmp.Compare(a.number(), b.number())
	case a.kind == KindList:
		return slices.CompareFunc(slices.Collect(a.Items), slices.Collect(b.Items), Order)
	}
	return strings.Compare(a.text, b.text)
}

// Append appends the encoded value: its kind, then for a number its bits as a uvarint, with the bytes reversed so that
// round numbers are short, and for a string or list the length in bytes and the content.
func (v Value) Append(dst []byte) []byte {
	dst = append(dst, byte(v.kind))
	switch v.kind {
	case KindNumber:
		return binary.AppendUvarint(dst, bits.ReverseBytes64(v.bits))
	case KindString, KindList:
		return append(binary.AppendUvarint(dst, uint64(len(v.text))), v.text...)
	}
	return dst
}

// Decode reads a value that [Value.Append] has encoded, as in a shard's partial result of an aggregation. It also
// validates the items of a list, which stay encoded, so that [Value.Items] needs no error path. Invalid input makes d
// fail.
func Decode(d *codec.Decoder) Value {
	v := decode(d, KindList)
	if v.kind != KindList {
		return v
	}
	items := codec.Decoder{Data: []byte(v.text)}
	for len(items.Data) > 0 {
		decode(&items, KindString)
	}
	if items.Failed {
		*d = items
		return Value{}
	}
	return v
}

// decode reads one encoded value, without looking into a list. A kind above highest makes d fail. Callers pass
// KindString for the items of a list, which rules out nested lists.
func decode(d *codec.Decoder, highest Kind) Value {
	v := Value{kind: Kind(d.Uvarint(uint64(highest)))}
	switch v.kind {
	case KindNumber:
		return Number(math.Float64frombits(bits.ReverseBytes64(d.Uint64())))
	case KindString, KindList:
		v.text = string(d.Bytes())
	}
	return v
}
