package str

import (
	"math"
	"math/big"
	"strconv"

	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

var checkDecrement = syntax.CheckAtLeast(2, -math.MaxInt64, syntax.Invalidf("decrement would overflow"))

var _ = commands.Add(&command.Spec{
	Name: "incrby", Syntax: "key increment", Arity: 3,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: "1.0.0", Complexity: "O(1)",
	Evidence: command.EvidenceSuccess, Exec: incrBy, Options: syntax.CheckIntegers,
	Summary: "Adds to the integer at a key",
})

func incrBy(tx command.Tx, args [][]byte) command.Reply {
	n, _ := syntax.ParseInt(args[2])
	return add(tx, args[1], n)
}

var _ = commands.Add(&command.Spec{
	Name: "decrby", Syntax: "key decrement", Arity: 3,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: "1.0.0", Complexity: "O(1)",
	Evidence: command.EvidenceSuccess, Exec: decrBy, Options: checkDecrement,
	Summary: "Subtracts from the integer at a key",
})

func decrBy(tx command.Tx, args [][]byte) command.Reply {
	n, _ := syntax.ParseInt(args[2])
	return add(tx, args[1], -n)
}

var _ = commands.Add(&command.Spec{
	Name: "incr", Syntax: "key", Arity: 2, Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast,
	Since: "1.0.0", Complexity: "O(1)", Evidence: command.EvidenceSuccess,
	Exec:    func(tx command.Tx, args [][]byte) command.Reply { return add(tx, args[1], 1) },
	Summary: "Adds one to the integer at a key",
})

var _ = commands.Add(&command.Spec{
	Name: "decr", Syntax: "key", Arity: 2, Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast,
	Since: "1.0.0", Complexity: "O(1)", Evidence: command.EvidenceSuccess,
	Exec:    func(tx command.Tx, args [][]byte) command.Reply { return add(tx, args[1], -1) },
	Summary: "Subtracts one from the integer at a key",
})

// add implements INCR, DECR, INCRBY and DECRBY: it adds delta to the integer under the key and returns the sum. An
// absent key counts as zero, and an existing one keeps its TTL. A value that is too long for an integer is rejected
// without being read.
func add(tx command.Tx, key []byte, delta int64) command.Reply {
	n, v := int64(0), tx.Find(key)
	if v.Type > command.TypeString {
		return command.ErrorReply(command.ErrWrongType)
	}
	if v.Found() {
		ok := v.Size <= syntax.MaxIntBytes
		if ok {
			n, ok = syntax.ParseInt(tx.Read(key, 0, v.Size))
		}
		if !ok {
			return command.ErrorReply(syntax.ErrNotInteger)
		}
	}
	if _, fits := datatype.CheckedAdd(n, delta); !fits {
		return command.ErrorReply(command.ErrOverflow)
	}
	n += delta
	tx.Set(key, strconv.AppendInt(nil, n, 10), v.ExpireAt)
	tx.Event(keyevent.String, "incrby", key)
	return command.IntReply(n)
}

var _ = commands.Add(&command.Spec{
	Name: "incrbyfloat", Syntax: "key increment", Arity: 3,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: "2.6.0", Complexity: "O(1)",
	Evidence: command.EvidenceSuccess, Exec: requireString(incrByFloat),
	Summary: "Increments a key by a floating-point number",
})

// incrByFloat implements INCRBYFLOAT: it adds to the number under the key, keeps the TTL, and returns the sum. The
// arithmetic emulates C's long double, so that the text of the result is the same as in Redis. It checks the increment
// only after the key, as Redis does.
func incrByFloat(tx command.Tx, args [][]byte) command.Reply {
	v, old, ok := tx.Find(args[1]), new(big.Float), true
	if v.Found() {
		ok = v.Size <= syntax.MaxLongDoubleBytes
		if ok {
			old, ok = syntax.ParseLongDouble(tx.Read(args[1], 0, v.Size))
		}
	}
	increment, isNumber := syntax.ParseLongDouble(args[2])
	if !ok || !isNumber {
		return command.ErrorReply(syntax.ErrNotFloat)
	}
	sum, ok := syntax.AddLongDoubles(old, increment)
	if !ok {
		return command.ErrorReply(command.ErrInfinite)
	}
	text := syntax.FormatLongDouble(sum)
	tx.Set(args[1], text, v.ExpireAt)
	tx.Event(keyevent.String, "incrbyfloat", args[1])
	return command.BulkReply(text)
}
