package command

import (
	"math"
	"math/big"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/collection"
)

func openHash(tx Tx, key []byte) (*collection.Map, *katakv.Error) {
	elements, err := open(tx, key, TypeHash)
	if err != nil {
		return nil, err
	}
	return collection.OpenMap(elements), nil
}

// checkFields returns an error if a field has no value.
func checkFields(args [][]byte) *katakv.Error {
	if len(args)%2 != 0 {
		return errArguments(args[0])
	}
	return nil
}

var _ = register(&Spec{
	Name: "hset", Syntax: "key field value [field value ...]", Arity: -4, Flags: SpecWrite | SpecDenyOOM | SpecFast,
	Group: GroupHash, Since: "2.0.0", Complexity: "O(N) for N fields", Exec: hashSet, Options: checkFields,
	Summary: "Sets fields of a hash and returns how many of them are new",
})

func hashSet(tx Tx, args [][]byte) Reply {
	h, err := openHash(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	added := int64(0)
	for i := 2; i < len(args); i += 2 {
		if h.Set(args[i], args[i+1]) {
			added++
		}
	}
	h.Save()
	tx.Event(keyevent.Hash, "hset", args[1])
	return IntReply(added)
}

var _ = register(&Spec{
	Name: "hmset", Syntax: "key field value [field value ...]", Arity: -4, Flags: SpecWrite | SpecDenyOOM | SpecFast,
	Group: GroupHash, Since: "2.0.0", Complexity: "O(N) for N fields", Exec: hashSetMany, Options: checkFields,
	Summary: "Sets fields of a hash",
})

func hashSetMany(tx Tx, args [][]byte) Reply {
	if reply := hashSet(tx, args); reply.Kind == ReplyError {
		return reply
	}
	return OKReply()
}

var _ = register(&Spec{
	Name: "hsetnx", Syntax: "key field value", Arity: 4, Flags: SpecWrite | SpecDenyOOM | SpecFast, Group: GroupHash,
	Since: "2.0.0", Complexity: "O(1)", Exec: hashSetNew,
	Summary: "Sets a field of a hash only if it is absent",
})

func hashSetNew(tx Tx, args [][]byte) Reply {
	h, err := openHash(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	if h.Has(args[2]) {
		return IntReply(0)
	}
	h.Set(args[2], args[3])
	h.Save()
	tx.Event(keyevent.Hash, "hset", args[1])
	return IntReply(1)
}

var _ = register(&Spec{
	Name: "hget", Syntax: "key field", Arity: 3, Flags: SpecReadOnly | SpecFast, Group: GroupHash, Since: "2.0.0",
	Complexity: "O(1)", Exec: hashGet,
	Summary: "Returns the value of a field",
})

func hashGet(tx Tx, args [][]byte) Reply {
	h, err := openHash(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	return hashValue(h, args[2])
}

// hashValue returns the value of a field, or nil if it is absent.
func hashValue(h *collection.Map, field []byte) Reply {
	if value, found := h.Get(field); found {
		return BulkReply(value)
	}
	return Reply{}
}

var _ = register(&Spec{
	Name: "hmget", Syntax: "key field [field ...]", Arity: -3, Flags: SpecReadOnly | SpecFast, Group: GroupHash,
	Since: "2.0.0", Complexity: "O(N) for N fields", Exec: hashGetMany,
	Summary: "Returns the values of several fields",
})

func hashGetMany(tx Tx, args [][]byte) Reply {
	h, err := openHash(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	return hashValues(h, args[2:])
}

// hashValues returns the value of each field, or nil where it is absent.
func hashValues(h *collection.Map, fields [][]byte) Reply {
	array := make([]Reply, len(fields))
	for i, field := range fields {
		array[i] = hashValue(h, field)
	}
	return Reply{Kind: ReplyArray, Array: array}
}

var _ = register(&Spec{
	Name: "hgetall", Syntax: "key", Arity: 2, Flags: SpecReadOnly, Group: GroupHash,
	Since: "2.0.0", Complexity: "O(N) for N fields",
	Exec:    func(tx Tx, args [][]byte) Reply { return hashAll(tx, args[1], ReplyMap, true, true) },
	Summary: "Returns all fields of a hash with their values",
})

var _ = register(&Spec{
	Name: "hkeys", Syntax: "key", Arity: 2, Flags: SpecReadOnly, Group: GroupHash,
	Since: "2.0.0", Complexity: "O(N) for N fields",
	Exec:    func(tx Tx, args [][]byte) Reply { return hashAll(tx, args[1], ReplyArray, true, false) },
	Summary: "Returns all fields of a hash",
})

var _ = register(&Spec{
	Name: "hvals", Syntax: "key", Arity: 2, Flags: SpecReadOnly, Group: GroupHash,
	Since: "2.0.0", Complexity: "O(N) for N fields",
	Exec:    func(tx Tx, args [][]byte) Reply { return hashAll(tx, args[1], ReplyArray, false, true) },
	Summary: "Returns the values of all fields of a hash",
})

// hashAll returns all fields of a hash, all values, or both in turn.
func hashAll(tx Tx, key []byte, shape ReplyKind, fields, values bool) Reply {
	h, err := openHash(tx, key)
	if err != nil {
		return ErrorReply(err)
	}
	return Reply{Kind: shape, Array: elementsOf(h, fields, values)}
}

var _ = register(&Spec{
	Name: "hlen", Syntax: "key", Arity: 2, Flags: SpecReadOnly | SpecFast, Group: GroupHash, Since: "2.0.0",
	Complexity: "O(1)", Exec: hashLength,
	Summary: "Returns how many fields a hash has",
})

func hashLength(tx Tx, args [][]byte) Reply {
	h, err := openHash(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	return IntReply(int64(h.Len()))
}

var _ = register(&Spec{
	Name: "hstrlen", Syntax: "key field", Arity: 3, Flags: SpecReadOnly | SpecFast, Group: GroupHash, Since: "3.2.0",
	Complexity: "O(1)", Exec: hashValueLength,
	Summary: "Returns the length of a field's value in bytes",
})

func hashValueLength(tx Tx, args [][]byte) Reply {
	h, err := openHash(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	value, _ := h.Get(args[2])
	return IntReply(int64(len(value)))
}

var _ = register(&Spec{
	Name: "hexists", Syntax: "key field", Arity: 3, Flags: SpecReadOnly | SpecFast, Group: GroupHash, Since: "2.0.0",
	Complexity: "O(1)", Exec: hashHas,
	Summary: "Returns whether a hash has a field",
})

func hashHas(tx Tx, args [][]byte) Reply {
	h, err := openHash(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	return yesNo(h.Has(args[2]))
}

var _ = register(&Spec{
	Name: "hdel", Syntax: "key field [field ...]", Arity: -3, Flags: SpecWrite | SpecFast, Group: GroupHash,
	Since: "2.0.0", Complexity: "O(N) for N fields", Exec: hashDelete,
	Summary: "Deletes fields of a hash and returns how many existed",
})

func hashDelete(tx Tx, args [][]byte) Reply {
	h, err := openHash(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	return deleteElements(tx, args, h, keyevent.Hash, "hdel")
}

var _ = register(&Spec{
	Name: "hincrby", Syntax: "key field increment", Arity: 4, Flags: SpecWrite | SpecDenyOOM | SpecFast,
	Group: GroupHash, Since: "2.0.0", Complexity: "O(1)",
	Exec: hashAdd, Options: func(args [][]byte) *katakv.Error { return checkIncrement(args[1:]) },
	Summary: "Adds to the integer in a field",
})

func hashAdd(tx Tx, args [][]byte) Reply {
	h, err := openHash(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	n, delta := int64(0), int64(0)
	if value, found := h.Get(args[2]); found {
		if n, found = ParseInt(value); !found {
			return ErrorReply(errHashNotInteger)
		}
	}
	delta, _ = ParseInt(args[3])
	if delta > 0 && n > math.MaxInt64-delta || delta < 0 && n < math.MinInt64-delta {
		return ErrorReply(errOverflow)
	}
	n += delta
	h.Replace(args[2], strconv.AppendInt(nil, n, 10))
	h.Save()
	tx.Event(keyevent.Hash, "hincrby", args[1])
	return IntReply(n)
}

var (
	errHashNotInteger = katakv.Errorf(katakv.CodeInvalid, "hash value is not an integer")
	errHashNotFloat   = katakv.Errorf(katakv.CodeInvalid, "hash value is not a float")
	errNotFinite      = katakv.Errorf(katakv.CodeInvalid, "value is NaN or Infinity")
)

func checkFloatIncrement(args [][]byte) *katakv.Error {
	switch x, ok := parseLongDouble(args[3]); {
	case !ok:
		return errNotFloat
	case x.IsInf():
		return errNotFinite
	}
	return nil
}

var _ = register(&Spec{
	Name: "hincrbyfloat", Syntax: "key field increment", Arity: 4, Flags: SpecWrite | SpecDenyOOM | SpecFast,
	Group: GroupHash, Since: "2.6.0", Complexity: "O(1)", Exec: hashAddFloat, Options: checkFloatIncrement,
	Summary: "Increments a field by a floating-point number",
})

func hashAddFloat(tx Tx, args [][]byte) Reply {
	h, err := openHash(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	old := new(big.Float)
	if value, found := h.Get(args[2]); found {
		if old, found = parseLongDouble(value); !found {
			return ErrorReply(errHashNotFloat)
		}
	}
	increment, _ := parseLongDouble(args[3])
	sum, ok := addLongDoubles(old, increment)
	if !ok {
		return ErrorReply(errInfinite)
	}
	text := formatLongDouble(sum)
	h.Replace(args[2], text)
	h.Save()
	tx.Event(keyevent.Hash, "hincrbyfloat", args[1])
	return BulkReply(text)
}
