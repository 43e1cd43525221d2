package hash

import (
	"math/big"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

var openHash = datatype.NewOpener(command.TypeHash, collection.OpenMap)

// checkFields returns an error if a field has no value.
func checkFields(args [][]byte) *katakv.Error {
	if len(args)%2 != 0 {
		return syntax.ErrArguments(args[0])
	}
	return nil
}

var _ = commands.Add(&command.Spec{
	Name: "hset", Syntax: "key field value [field value ...]", Arity: -4,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: "2.0.0", Complexity: "O(N) for N fields",
	Access: "RW update", Evidence: command.EvidenceSuccess, Repeats: 2, Exec: openHash.Then(hashSet),
	Options: checkFields,
	Summary: "Sets fields of a hash and returns how many of them are new",
})

// hashSet implements HSET: it sets fields, and returns how many of them are new.
func hashSet(tx command.Tx, args [][]byte, h *collection.Map) command.Reply {
	added := int64(0)
	for i := 2; i < len(args); i += 2 {
		if h.Set(args[i], args[i+1]) {
			added++
		}
	}
	h.Save()
	tx.Event(keyevent.Hash, "hset", args[1])
	return command.IntReply(added)
}

var _ = commands.Add(&command.Spec{
	Name: "hmset", Syntax: "key field value [field value ...]", Arity: -4,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: "2.0.0", Complexity: "O(N) for N fields",
	Access: "RW update", Evidence: command.EvidenceSuccess, Repeats: 2, Exec: openHash.Then(hashSetMany),
	Options: checkFields,
	Summary: "Sets fields of a hash",
})

func hashSetMany(tx command.Tx, args [][]byte, h *collection.Map) command.Reply {
	hashSet(tx, args, h)
	return command.OKReply()
}

var _ = commands.Add(&command.Spec{
	Name: "hsetnx", Syntax: "key field value", Arity: 4,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: "2.0.0", Complexity: "O(1)",
	Access: "RW insert", Evidence: command.EvidencePositive, Exec: openHash.Then(hashSetNew),
	Summary: "Sets a field of a hash only if it is absent",
})

// hashSetNew implements HSETNX: it sets a field only if it is absent, and returns 1 if it did.
func hashSetNew(tx command.Tx, args [][]byte, h *collection.Map) command.Reply {
	if h.Has(args[2]) {
		return command.IntReply(0)
	}
	h.Set(args[2], args[3])
	h.Save()
	tx.Event(keyevent.Hash, "hset", args[1])
	return command.IntReply(1)
}

var _ = commands.Add(&command.Spec{
	Name: "hget", Syntax: "key field", Arity: 3, Flags: command.SpecReadOnly | command.SpecFast, Since: "2.0.0",
	Complexity: "O(1)", Exec: openHash.Then(hashGet),
	Summary: "Returns the value of a field",
})

func hashGet(_ command.Tx, args [][]byte, h *collection.Map) command.Reply {
	return hashValue(h, args[2])
}

// hashValue returns the value of a field, or nil if it is absent.
func hashValue(h *collection.Map, field []byte) command.Reply {
	if value, found := h.Get(field); found {
		return command.BulkReply(value)
	}
	return command.Reply{}
}

var _ = commands.Add(&command.Spec{
	Name: "hmget", Syntax: "key field [field ...]", Arity: -3, Flags: command.SpecReadOnly | command.SpecFast,
	Since: "2.0.0", Complexity: "O(N) for N fields", Exec: openHash.Then(hashGetMany),
	Summary: "Returns the values of several fields",
})

func hashGetMany(_ command.Tx, args [][]byte, h *collection.Map) command.Reply {
	return hashValues(h, args[2:])
}

// hashValues returns the value of each field, or nil where it is absent.
func hashValues(h *collection.Map, fields [][]byte) command.Reply {
	array := make([]command.Reply, len(fields))
	for i, field := range fields {
		array[i] = hashValue(h, field)
	}
	return command.Reply{Kind: command.ReplyArray, Array: array}
}

var _ = commands.Add(&command.Spec{
	Name: "hgetall", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly, Since: "2.0.0",
	Complexity: "O(N) for N fields", Tips: "nondeterministic_output_order",
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		return hashAll(tx, args[1], command.ReplyMap, true, true)
	},
	Summary: "Returns all fields of a hash with their values",
})

var _ = commands.Add(&command.Spec{
	Name: "hkeys", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly, Since: "2.0.0",
	Complexity: "O(N) for N fields", Tips: "nondeterministic_output_order",
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		return hashAll(tx, args[1], command.ReplyArray, true, false)
	},
	Summary: "Returns all fields of a hash",
})

var _ = commands.Add(&command.Spec{
	Name: "hvals", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly, Since: "2.0.0",
	Complexity: "O(N) for N fields", Tips: "nondeterministic_output_order",
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		return hashAll(tx, args[1], command.ReplyArray, false, true)
	},
	Summary: "Returns the values of all fields of a hash",
})

// hashAll implements HGETALL, HKEYS and HVALS: it returns all fields of a hash, all values, or both alternating.
func hashAll(tx command.Tx, key []byte, shape command.ReplyKind, fields, values bool) command.Reply {
	h, err := openHash(tx, key)
	if err != nil {
		return command.ErrorReply(err)
	}
	return datatype.ElementsOf(tx, shape, h, fields, values)
}

var _ = commands.Add(&command.Spec{
	Name: "hlen", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly | command.SpecFast, Since: "2.0.0",
	Complexity: "O(1)", Access: "RO", Exec: openHash.Then(datatype.CountElements),
	Summary: "Returns how many fields a hash has",
})

var _ = commands.Add(&command.Spec{
	Name: "hstrlen", Syntax: "key field", Arity: 3, Flags: command.SpecReadOnly | command.SpecFast, Since: "3.2.0",
	Complexity: "O(1)", Access: "RO", Exec: openHash.Then(hashValueLength),
	Summary: "Returns the length of a field's value in bytes",
})

func hashValueLength(_ command.Tx, args [][]byte, h *collection.Map) command.Reply {
	value, _ := h.Get(args[2])
	return command.IntReply(int64(len(value)))
}

var _ = commands.Add(&command.Spec{
	Name: "hexists", Syntax: "key field", Arity: 3, Flags: command.SpecReadOnly | command.SpecFast, Since: "2.0.0",
	Complexity: "O(1)", Access: "RO", Exec: openHash.Then(datatype.HasElement),
	Summary: "Returns whether a hash has a field",
})

var _ = commands.Add(&command.Spec{
	Name: "hdel", Syntax: "key field [field ...]", Arity: -3, Flags: command.SpecWrite | command.SpecFast,
	Since: "2.0.0", Complexity: "O(N) for N fields", Access: "RW delete", Evidence: command.EvidencePositive,
	Repeats: 1, Exec: openHash.Then(hashDelete),
	Summary: "Deletes fields of a hash and returns how many existed",
})

func hashDelete(tx command.Tx, args [][]byte, h *collection.Map) command.Reply {
	return datatype.DeleteElements(tx, args, h, keyevent.Hash, "hdel")
}

var _ = commands.Add(&command.Spec{
	Name: "hincrby", Syntax: "key field increment", Arity: 4,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: "2.0.0", Complexity: "O(1)",
	Evidence: command.EvidenceSuccess, Exec: openHash.Then(hashAdd),
	Options: func(args [][]byte) *katakv.Error { return syntax.CheckIntegers(args[1:]) },
	Summary: "Adds to the integer in a field",
})

// hashAdd implements HINCRBY: it adds to the integer in a field, and returns the sum. An absent field counts as zero.
// It writes with Replace rather than Set, so that the field keeps its TTL.
func hashAdd(tx command.Tx, args [][]byte, h *collection.Map) command.Reply {
	n, delta := int64(0), int64(0)
	if value, found := h.Get(args[2]); found {
		if n, found = syntax.ParseInt(value); !found {
			return command.ErrorReply(errHashNotInteger)
		}
	}
	delta, _ = syntax.ParseInt(args[3])
	if _, fits := datatype.CheckedAdd(n, delta); !fits {
		return command.ErrorReply(command.ErrOverflow)
	}
	n += delta
	h.Replace(args[2], strconv.AppendInt(nil, n, 10))
	h.Save()
	tx.Event(keyevent.Hash, "hincrby", args[1])
	return command.IntReply(n)
}

var (
	errHashNotInteger = syntax.Invalidf("hash value is not an integer")
	errHashNotFloat   = syntax.Invalidf("hash value is not a float")
	errNotFinite      = syntax.Invalidf("value is NaN or Infinity")
)

// checkFloatIncrement validates the increment of HINCRBYFLOAT, which must be a finite number.
func checkFloatIncrement(args [][]byte) *katakv.Error {
	switch x, ok := syntax.ParseLongDouble(args[3]); {
	case !ok:
		return syntax.ErrNotFloat
	case x.IsInf():
		return errNotFinite
	}
	return nil
}

var _ = commands.Add(&command.Spec{
	Name: "hincrbyfloat", Syntax: "key field increment", Arity: 4,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: "2.6.0", Complexity: "O(1)",
	Evidence: command.EvidenceSuccess, Exec: openHash.Then(hashAddFloat), Options: checkFloatIncrement,
	Summary: "Increments a field by a floating-point number",
})

// hashAddFloat implements HINCRBYFLOAT: it adds to the number in a field, and returns the sum. An absent field counts
// as zero, and an existing one keeps its TTL. The arithmetic emulates C's long double, so that the text of the result
// is the same as in Redis.
func hashAddFloat(tx command.Tx, args [][]byte, h *collection.Map) command.Reply {
	old := new(big.Float)
	if value, found := h.Get(args[2]); found {
		if old, found = syntax.ParseLongDouble(value); !found {
			return command.ErrorReply(errHashNotFloat)
		}
	}
	increment, _ := syntax.ParseLongDouble(args[3])
	sum, ok := syntax.AddLongDoubles(old, increment)
	if !ok {
		return command.ErrorReply(command.ErrInfinite)
	}
	text := syntax.FormatLongDouble(sum)
	h.Replace(args[2], text)
	h.Save()
	tx.Event(keyevent.Hash, "hincrbyfloat", args[1])
	return command.BulkReply(text)
}

var _ = commands.Add(&command.Spec{
	Name: "hscan", Syntax: "key cursor [MATCH pattern] [COUNT count] [NOVALUES]", Arity: -3,
	Flags: command.SpecReadOnly, Since: "2.8.0", Complexity: "O(1) for a call, O(N) for all N fields",
	Tips: "nondeterministic_output", Exec: openHash.Then(hashScan), Options: datatype.CheckCursor,
	Summary: "Returns some fields with their values and a cursor for the next call; 0 ends the scan",
})

func hashScan(_ command.Tx, args [][]byte, h *collection.Map) command.Reply {
	args, names := datatype.CutScanFlag(args, "novalues")
	return datatype.ScanElements(h, args, !names)
}

var _ = commands.Add(&command.Spec{
	Name: "hrandfield", Syntax: "key [count [WITHVALUES]]", Arity: -2, Flags: command.SpecReadOnly, Since: "6.2.0",
	Complexity: "O(N) for N fields returned", Tips: "nondeterministic_output", Exec: openHash.Then(hashRandom),
	Options: datatype.CheckRandom("withvalues"),
	Summary: "Returns a random field, or up to count distinct ones; a negative count allows repeats",
})

// hashRandom implements HRANDFIELD. With WITHVALUES, RESP3 clients get pairs of field and value.
func hashRandom(tx command.Tx, args [][]byte, h *collection.Map) command.Reply {
	return datatype.RandomReply(tx, args, h, func(drawn []collection.Element) command.Reply {
		reply := command.Reply{Kind: command.ReplyArray}
		if len(args) > 3 {
			reply.Kind = command.ReplyPairs
		}
		for _, e := range drawn {
			reply.Array = append(reply.Array, command.BulkReply(e.Name))
			if len(args) > 3 {
				reply.Array = append(reply.Array, command.BulkReply(e.Value))
			}
		}
		return reply
	})
}
