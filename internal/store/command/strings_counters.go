package command

import (
	"math"
	"math/big"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
)

func checkIncrement(args [][]byte) *katakv.Error {
	if _, ok := ParseInt(args[2]); !ok {
		return errNotInteger
	}
	return nil
}

func checkDecrement(args [][]byte) *katakv.Error {
	switch n, ok := ParseInt(args[2]); {
	case !ok:
		return errNotInteger
	case n == math.MinInt64:
		return katakv.Errorf(katakv.CodeInvalid, "decrement would overflow")
	}
	return nil
}

var _ = register(&Spec{
	Name: "incrby", Syntax: "key increment", Arity: 3, Flags: SpecWrite | SpecDenyOOM | SpecFast, Group: GroupString,
	Since: "1.0.0", Complexity: "O(1)", Exec: incrBy, Options: checkIncrement,
	Summary: "Adds to the integer at a key",
})

func incrBy(tx Tx, args [][]byte) Reply {
	n, _ := ParseInt(args[2])
	return add(tx, args[1], n)
}

var _ = register(&Spec{
	Name: "decrby", Syntax: "key decrement", Arity: 3, Flags: SpecWrite | SpecDenyOOM | SpecFast, Group: GroupString,
	Since: "1.0.0", Complexity: "O(1)", Exec: decrBy, Options: checkDecrement,
	Summary: "Subtracts from the integer at a key",
})

func decrBy(tx Tx, args [][]byte) Reply {
	n, _ := ParseInt(args[2])
	return add(tx, args[1], -n)
}

var _ = register(&Spec{
	Name: "incr", Syntax: "key", Arity: 2, Flags: SpecWrite | SpecDenyOOM | SpecFast, Group: GroupString,
	Since: "1.0.0", Complexity: "O(1)", Exec: func(tx Tx, args [][]byte) Reply { return add(tx, args[1], 1) },
	Summary: "Adds one to the integer at a key",
})

var _ = register(&Spec{
	Name: "decr", Syntax: "key", Arity: 2, Flags: SpecWrite | SpecDenyOOM | SpecFast, Group: GroupString,
	Since: "1.0.0", Complexity: "O(1)", Exec: func(tx Tx, args [][]byte) Reply { return add(tx, args[1], -1) },
	Summary: "Subtracts one from the integer at a key",
})

// add adds delta to the integer under the key and returns the sum. An absent key counts as zero.
func add(tx Tx, key []byte, delta int64) Reply {
	n, v := int64(0), tx.Find(key)
	if v.Type > TypeString {
		return ErrorReply(errWrongType)
	}
	if v.Found() {
		ok := v.Size <= maxIntBytes
		if ok {
			n, ok = ParseInt(tx.Read(key, 0, v.Size))
		}
		if !ok {
			return ErrorReply(errNotInteger)
		}
	}
	if delta > 0 && n > math.MaxInt64-delta || delta < 0 && n < math.MinInt64-delta {
		return ErrorReply(errOverflow)
	}
	n += delta
	tx.Set(key, strconv.AppendInt(nil, n, 10), v.ExpireAt)
	tx.Event(keyevent.String, "incrby", key)
	return IntReply(n)
}

var _ = register(&Spec{
	Name: "incrbyfloat", Syntax: "key increment", Arity: 3, Flags: SpecWrite | SpecDenyOOM | SpecFast,
	Group: GroupString, Since: "2.6.0", Complexity: "O(1)", Exec: requireString(incrByFloat),
	Summary: "Increments a key by a floating-point number",
})

// incrByFloat checks the increment after the current value, as Redis does.
func incrByFloat(tx Tx, args [][]byte) Reply {
	v, old, ok := tx.Find(args[1]), new(big.Float), true
	if v.Found() {
		ok = v.Size <= maxLongDoubleBytes
		if ok {
			old, ok = parseLongDouble(tx.Read(args[1], 0, v.Size))
		}
	}
	increment, isNumber := parseLongDouble(args[2])
	if !ok || !isNumber {
		return ErrorReply(errNotFloat)
	}
	sum, ok := addLongDoubles(old, increment)
	if !ok {
		return ErrorReply(errInfinite)
	}
	text := formatLongDouble(sum)
	tx.Set(args[1], text, v.ExpireAt)
	tx.Event(keyevent.String, "incrbyfloat", args[1])
	return BulkReply(text)
}

var (
	errNotFloat = katakv.Errorf(katakv.CodeInvalid, "value is not a valid float")
	errInfinite = katakv.Errorf(katakv.CodeInvalid, "increment would produce NaN or Infinity")
)

// maxIntBytes is the length of the longest int64, with its sign.
const maxIntBytes = 20

// ParseInt parses an integer exactly as Redis does: decimal, within int64, without spaces, plus sign, leading zeros or
// "-0". So every number has one form, and INCR of any other text is an error. It does not allocate.
func ParseInt(text []byte) (int64, bool) {
	if len(text) == 0 || len(text) > maxIntBytes {
		return 0, false
	}
	digits, negative := text, text[0] == '-'
	if negative {
		digits = text[1:]
	}
	if len(digits) == 0 || (digits[0] == '0' && len(text) > 1) {
		return 0, false
	}
	var n uint64
	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, false
		}
		d := uint64(c - '0')
		if n > (math.MaxUint64-d)/10 {
			return 0, false
		}
		n = n*10 + d
	}
	if negative {
		return -int64(n), n <= 1<<63 // -(1<<63) wraps to itself, as wanted.
	}
	return int64(n), n <= math.MaxInt64
}
