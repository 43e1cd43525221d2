package str

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

var _ = commands.Add(&command.Spec{
	Name: "get", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly | command.SpecFast, Since: "1.0.0",
	Complexity: "O(1)", Exec: get,
	Summary: "Returns the value of a key",
})

func get(tx command.Tx, args [][]byte) command.Reply { return stringReply(tx, args[1]) }

// stringReply returns the string under the key, nil if the key is absent, or an error if it holds another type.
func stringReply(tx command.Tx, key []byte) command.Reply {
	v := tx.Find(key)
	switch v.Type {
	case command.TypeString:
		return command.BulkReply(tx.Read(key, 0, v.Size))
	case command.TypeNone:
		return command.Reply{}
	}
	return command.ErrorReply(command.ErrWrongType)
}

// requireString wraps a string command so that it returns WRONGTYPE if its first key holds another type. An absent key
// passes, because only TypeNone is below TypeString.
func requireString(
	exec command.Func,
) command.Func {
	return func(tx command.Tx, args [][]byte) command.Reply {
		if v := tx.Find(args[1]); v.Type > command.TypeString {
			return command.ErrorReply(command.ErrWrongType)
		}
		return exec(tx, args)
	}
}

var _ = commands.Add(&command.Spec{
	Name: "getset", Syntax: "key value", Arity: 3,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast | command.SpecReturnsValues |
		command.SpecChangesExpiry,
	Since: "1.0.0", Complexity: "O(1)", Evidence: command.EvidenceSuccess, Exec: getSet,
	Summary: "Sets the value of a key and returns the old one",
})

// getSet implements GETSET: it sets a string without a TTL, and returns the old value, or nil. A key of another type is
// an error, and stays unchanged.
func getSet(tx command.Tx, args [][]byte) command.Reply {
	old := stringReply(tx, args[1])
	if old.Kind != command.ReplyError {
		tx.Set(args[1], args[2], 0)
		command.NotifySet(tx, args[1], false, 0)
	}
	return old
}

var _ = commands.Add(&command.Spec{
	Name: "getdel", Syntax: "key", Arity: 2,
	Flags: command.SpecWrite | command.SpecFast | command.SpecReturnsValues | command.SpecChangesExpiry, Since: "6.2.0",
	Complexity: "O(1)", Access: "RW access delete", Evidence: command.EvidenceElement, Exec: getDel,
	Summary: "Returns the value of a key and deletes it",
})

// getDel implements GETDEL: it returns a string and deletes its key. An absent key yields nil, and a key of another
// type an error.
func getDel(tx command.Tx, args [][]byte) command.Reply {
	old := stringReply(tx, args[1])
	if old.Kind == command.ReplyBulk {
		tx.Delete(args[1])
		command.NotifyDeleted(tx, args[1])
	}
	return old
}

var _ = commands.Add(&command.Spec{
	Name: "mget", Syntax: "key [key ...]", Arity: -2, FirstKey: 1, LastKey: -1, Step: 1,
	Flags: command.SpecReadOnly | command.SpecFast, Since: "1.0.0", Complexity: "O(N) for N keys",
	Join: command.JoinArray, Tips: "request_policy:multi_shard", Exec: mget,
	Summary: "Returns the values of several keys",
})

// mget returns nil for each key that is absent or holds another type than a string, as Redis does.
func mget(tx command.Tx, args [][]byte) command.Reply {
	array := make([]command.Reply, len(args)-1)
	for i, key := range args[1:] {
		if array[i] = stringReply(tx, key); array[i].Kind == command.ReplyError {
			array[i] = command.Reply{}
		}
	}
	return command.Reply{Kind: command.ReplyArray, Array: array}
}

func checkPairs(args [][]byte) *katakv.Error {
	if len(args)%2 == 0 {
		return syntax.ErrArguments(args[0])
	}
	return nil
}

var _ = commands.Add(&command.Spec{
	Name: "mset", Syntax: "key value [key value ...]", Arity: -3, FirstKey: 1, LastKey: -1, Step: 2,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecChangesExpiry, Since: "1.0.1",
	Complexity: "O(N) for N keys", Join: command.JoinOK, Overwrites: always, Access: "OW update",
	Evidence: command.EvidenceSuccess, Tips: "request_policy:multi_shard response_policy:all_succeeded", PerKey: "set",
	Exec: mset, Options: checkPairs,
	Summary: "Sets the values of several keys atomically, also across shards",
})

func mset(tx command.Tx, args [][]byte) command.Reply {
	for i := 1; i < len(args); i += 2 {
		tx.Set(args[i], args[i+1], 0)
		command.NotifySet(tx, args[i], false, 0)
	}
	return command.OKReply()
}

var _ = commands.Add(&command.Spec{
	Name: "msetnx", Syntax: "key value [key value ...]", Arity: -3, FirstKey: 1, LastKey: -1, Step: 2,
	Flags: command.SpecWrite | command.SpecDenyOOM, Since: "1.0.1", Complexity: "O(N) for N keys", Access: "OW insert",
	Exec: msetNX, Options: checkPairs,
	Summary: "Sets the values of several keys only when all are absent",
})

// msetNX implements MSETNX: it sets all keys and returns 1 if none of them exists, and otherwise sets none and returns
// 0.
func msetNX(tx command.Tx, args [][]byte) command.Reply {
	for i := 1; i < len(args); i += 2 {
		if tx.Exists(args[i]) {
			return command.IntReply(0)
		}
	}
	mset(tx, args)
	return command.IntReply(1)
}

var _ = commands.Add(&command.Spec{
	Name: "append", Syntax: "key value", Arity: 3, Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast,
	Since: "2.0.0", Complexity: "O(N) for N bytes more", Access: "RW insert", Evidence: command.EvidenceSuccess,
	Exec:    requireString(appendTo),
	Summary: "Appends to the value of a key and returns the new length",
})

func appendTo(tx command.Tx, args [][]byte) command.Reply {
	return write(tx, "append", args[1], tx.Find(args[1]).Size, args[2])
}

var _ = commands.Add(&command.Spec{
	Name: "strlen", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly | command.SpecFast, Since: "2.2.0",
	Complexity: "O(1)", Access: "RO", Exec: requireString(strlen),
	Summary: "Returns the length of a value in bytes",
})

func strlen(tx command.Tx, args [][]byte) command.Reply {
	return command.IntReply(int64(tx.Find(args[1]).Size))
}

var _ = commands.Add(&command.Spec{
	Name: "getrange", Syntax: "key start end", Arity: 4, Flags: command.SpecReadOnly, Since: "2.4.0",
	Complexity: "O(N) for N bytes returned", Exec: requireString(getRange), Options: syntax.CheckIntegers,
	Summary: "Returns a part of a value; positions below zero count from its end",
})

var _ = commands.Add(&command.Spec{
	Name: "substr", Syntax: "key start end", Arity: 4, Flags: command.SpecReadOnly, Since: "1.0.0",
	Complexity: "O(N) for N bytes returned", Exec: requireString(getRange), Options: syntax.CheckIntegers,
	Summary: "Returns a part of a value, as GETRANGE does",
})

// getRange implements GETRANGE and SUBSTR: it returns the bytes from start to end, inclusive. Negative positions count
// from the end of the string.
func getRange(tx command.Tx, args [][]byte) command.Reply {
	size := int64(tx.Find(args[1]).Size)
	first, _ := syntax.ParseInt(args[2])
	last, _ := syntax.ParseInt(args[3])
	// Checked before clamping, which would move two positions before the start to 0 and so make the range non-empty.
	if first < 0 && last < 0 && first > last {
		return command.BulkReply([]byte{})
	}
	first, last = clampRange(size, first, last)
	if first > last {
		return command.BulkReply([]byte{})
	}
	return command.BulkReply(tx.Read(args[1], int(first), int(last)+1))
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

var checkOffset = syntax.CheckAtLeast(2, 0, syntax.Invalidf("offset is out of range"))

var _ = commands.Add(&command.Spec{
	Name: "setrange", Syntax: "key offset value", Arity: 4, Flags: command.SpecWrite | command.SpecDenyOOM,
	Since: "2.2.0", Complexity: "O(N) for N bytes written", Access: "RW update", Exec: requireString(setRange),
	Options: checkOffset,
	Summary: "Overwrites a part of a value, with zeros before it if the value is shorter, and returns the new length",
})

// setRange implements SETRANGE. An empty value changes nothing, and does not create the key. The offset is capped so
// that adding the length cannot overflow; [write] then rejects it as too large.
func setRange(tx command.Tx, args [][]byte) command.Reply {
	offset, _ := syntax.ParseInt(args[2])
	if len(args[3]) == 0 {
		return strlen(tx, args)
	}
	return write(tx, "setrange", args[1], int(min(offset, katakv.MaxValueBytes)), args[3])
}

// write overwrites or extends a string from position at on, for APPEND and SETRANGE. It emits the keyspace event, and
// returns the new length, or an error if the write would end beyond max-value-bytes.
func write(tx command.Tx, event string, key []byte, at int, data []byte) command.Reply {
	size := tx.Find(key).Size
	if at+len(data) > tx.MaxValueBytes() {
		return command.ErrorReply(command.ErrTooLong)
	}
	tx.Write(key, at, data)
	tx.Event(keyevent.String, event, key)
	return command.IntReply(int64(max(size, at+len(data))))
}
