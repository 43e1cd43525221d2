package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
)

var _ = register(&Spec{
	Name: "get", Syntax: "key", Arity: 2, Flags: SpecReadOnly | SpecFast, Group: GroupString, Since: "1.0.0",
	Complexity: "O(1)", Exec: get,
	Summary: "Returns the value of a key",
})

func get(tx Tx, args [][]byte) Reply { return stringReply(tx, args[1]) }

// stringReply returns the string under the key, nil if the key is absent, or an error if it holds another type.
func stringReply(tx Tx, key []byte) Reply {
	v := tx.Find(key)
	switch v.Type {
	case TypeString:
		return BulkReply(tx.Read(key, 0, v.Size))
	case TypeNone:
		return Reply{}
	}
	return ErrorReply(errWrongType)
}

// requireString returns exec with a check in front, which returns an error if the first key holds another type than a
// string.
func requireString(exec func(tx Tx, args [][]byte) Reply) func(tx Tx, args [][]byte) Reply {
	return func(tx Tx, args [][]byte) Reply {
		if v := tx.Find(args[1]); v.Type > TypeString {
			return ErrorReply(errWrongType)
		}
		return exec(tx, args)
	}
}

var _ = register(&Spec{
	Name: "getset", Syntax: "key value", Arity: 3, Flags: SpecWrite | SpecDenyOOM | SpecFast, Group: GroupString,
	Since: "1.0.0", Complexity: "O(1)", Exec: getSet,
	Summary: "Sets the value of a key and returns the old one",
})

func getSet(tx Tx, args [][]byte) Reply {
	old := stringReply(tx, args[1])
	if old.Kind != ReplyError {
		tx.Set(args[1], args[2], 0)
		notifySet(tx, args[1], false, 0)
	}
	return old
}

var _ = register(&Spec{
	Name: "getdel", Syntax: "key", Arity: 2, Flags: SpecWrite | SpecFast, Group: GroupString, Since: "6.2.0",
	Complexity: "O(1)", Exec: getDel,
	Summary: "Returns the value of a key and deletes it",
})

func getDel(tx Tx, args [][]byte) Reply {
	old := stringReply(tx, args[1])
	if old.Kind == ReplyBulk {
		tx.Delete(args[1])
		notifyDeleted(tx, args[1])
	}
	return old
}

var _ = register(&Spec{
	Name: "mget", Syntax: "key [key ...]", Arity: -2, FirstKey: 1, LastKey: -1, Step: 1, Flags: SpecReadOnly | SpecFast,
	Group: GroupString, Since: "1.0.0", Complexity: "O(N) for N keys", Join: JoinArray, Exec: mget,
	Summary: "Returns the values of several keys",
})

// mget returns nil for each key that is absent or holds another type than a string, as Redis does.
func mget(tx Tx, args [][]byte) Reply {
	array := make([]Reply, len(args)-1)
	for i, key := range args[1:] {
		if array[i] = stringReply(tx, key); array[i].Kind == ReplyError {
			array[i] = Reply{}
		}
	}
	return Reply{Kind: ReplyArray, Array: array}
}

func checkPairs(args [][]byte) *katakv.Error {
	if len(args)%2 == 0 {
		return errArguments(args[0])
	}
	return nil
}

// invalidf returns an error for invalid arguments.
func invalidf(format string, args ...any) *katakv.Error {
	return katakv.Errorf(katakv.CodeInvalid, format, args...)
}

// errArguments returns Redis's error for a wrong number of arguments.
func errArguments(name []byte) *katakv.Error {
	return katakv.Errorf(katakv.CodeInvalid, "wrong number of arguments for '%s' command", lower(nil, name))
}

var _ = register(&Spec{
	Name: "mset", Syntax: "key value [key value ...]", Arity: -3, FirstKey: 1, LastKey: -1, Step: 2,
	Flags: SpecWrite | SpecDenyOOM, Group: GroupString, Since: "1.0.1", Complexity: "O(N) for N keys", Join: JoinOK,
	Exec: mset, Options: checkPairs,
	Summary: "Sets the values of several keys atomically, also across shards",
})

func mset(tx Tx, args [][]byte) Reply {
	for i := 1; i < len(args); i += 2 {
		tx.Set(args[i], args[i+1], 0)
		notifySet(tx, args[i], false, 0)
	}
	return OKReply()
}

var _ = register(&Spec{
	Name: "msetnx", Syntax: "key value [key value ...]", Arity: -3, FirstKey: 1, LastKey: -1, Step: 2,
	Flags: SpecWrite | SpecDenyOOM, Group: GroupString, Since: "1.0.1", Complexity: "O(N) for N keys",
	Exec: msetNX, Options: checkPairs,
	Summary: "Sets the values of several keys only when all are absent",
})

func msetNX(tx Tx, args [][]byte) Reply {
	for i := 1; i < len(args); i += 2 {
		if tx.Exists(args[i]) {
			return IntReply(0)
		}
	}
	mset(tx, args)
	return IntReply(1)
}

var _ = register(&Spec{
	Name: "append", Syntax: "key value", Arity: 3, Flags: SpecWrite | SpecDenyOOM | SpecFast, Group: GroupString,
	Since: "2.0.0", Complexity: "O(N) for N bytes more", Exec: requireString(appendTo),
	Summary: "Appends to the value of a key and returns the new length",
})

func appendTo(tx Tx, args [][]byte) Reply {
	return write(tx, "append", args[1], tx.Find(args[1]).Size, args[2])
}

var _ = register(&Spec{
	Name: "strlen", Syntax: "key", Arity: 2, Flags: SpecReadOnly | SpecFast, Group: GroupString, Since: "2.2.0",
	Complexity: "O(1)", Exec: requireString(strlen),
	Summary: "Returns the length of a value in bytes",
})

func strlen(tx Tx, args [][]byte) Reply { return IntReply(int64(tx.Find(args[1]).Size)) }

func checkRange(args [][]byte) *katakv.Error {
	for _, arg := range args[2:] {
		if _, ok := ParseInt(arg); !ok {
			return errNotInteger
		}
	}
	return nil
}

var _ = register(&Spec{
	Name: "getrange", Syntax: "key start end", Arity: 4, Flags: SpecReadOnly, Group: GroupString, Since: "2.4.0",
	Complexity: "O(N) for N bytes returned", Exec: requireString(getRange), Options: checkRange,
	Summary: "Returns a part of a value; positions below zero count from its end",
})

var _ = register(&Spec{
	Name: "substr", Syntax: "key start end", Arity: 4, Flags: SpecReadOnly, Group: GroupString, Since: "1.0.0",
	Complexity: "O(N) for N bytes returned", Exec: requireString(getRange), Options: checkRange,
	Summary: "Returns a part of a value, as GETRANGE does",
})

func getRange(tx Tx, args [][]byte) Reply {
	size := int64(tx.Find(args[1]).Size)
	first, _ := ParseInt(args[2])
	last, _ := ParseInt(args[3])
	if first < 0 && last < 0 && first > last {
		return BulkReply([]byte{})
	}
	first, last = clampRange(size, first, last)
	if first > last {
		return BulkReply([]byte{})
	}
	return BulkReply(tx.Read(args[1], int(first), int(last)+1))
}

// clampRange converts a range as clients write it into positions within size: negative ones count from the end, and
// those outside are moved to the nearest end. The range is empty if the first result is greater than the second.
func clampRange(size, first, last int64) (int64, int64) {
	if first < 0 {
		first = max(first+size, 0)
	}
	if last < 0 {
		last = max(last+size, 0)
	}
	return min(first, size), min(last, size-1)
}

func checkOffset(args [][]byte) *katakv.Error {
	offset, ok := ParseInt(args[2])
	switch {
	case !ok:
		return errNotInteger
	case offset < 0:
		return katakv.Errorf(katakv.CodeInvalid, "offset is out of range")
	}
	return nil
}

var _ = register(&Spec{
	Name: "setrange", Syntax: "key offset value", Arity: 4, Flags: SpecWrite | SpecDenyOOM, Group: GroupString,
	Since: "2.2.0", Complexity: "O(N) for N bytes written", Exec: requireString(setRange), Options: checkOffset,
	Summary: "Overwrites a part of a value, with zeros before it if the value is shorter, and returns the new length",
})

func setRange(tx Tx, args [][]byte) Reply {
	offset, _ := ParseInt(args[2])
	if len(args[3]) == 0 {
		return strlen(tx, args)
	}
	return write(tx, "setrange", args[1], int(min(offset, katakv.MaxValueBytes)), args[3])
}

// write overwrites a part of a string, reports the event and returns the new length.
func write(tx Tx, event string, key []byte, at int, data []byte) Reply {
	size := tx.Find(key).Size
	if at+len(data) > tx.MaxValueBytes() {
		return ErrorReply(errTooLong)
	}
	tx.Write(key, at, data)
	tx.Event(keyevent.String, event, key)
	return IntReply(int64(max(size, at+len(data))))
}

// Errors that several commands return, in Redis's words because clients match on them.
var (
	errSyntax     = katakv.Errorf(katakv.CodeInvalid, "syntax error")
	errNotInteger = katakv.Errorf(katakv.CodeInvalid, "value is not an integer or out of range")
	errOverflow   = katakv.Errorf(katakv.CodeInvalid, "increment or decrement would overflow")
	errTooLong    = katakv.Errorf(katakv.CodeTooLarge, "string exceeds maximum allowed size")
)
