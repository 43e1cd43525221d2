package keyspace

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/subcode"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

var _ = Commands.Add(&command.Spec{
	Name: "object", Syntax: "subcommand [argument ...]", Arity: -2, Since: "2.2.3",
	Complexity: "depends on the subcommand",
	Subcommands: []*command.Spec{
		command.HelpSpec("6.2.0"),
	},
	ACL:     "@slow",
	Summary: "Groups the commands for how values are held",
})

// maxEmbeddedBytes is the longest string that Redis stores in one allocation with its header (encoding embstr).
const maxEmbeddedBytes = 44

var _ = Commands.Add(&command.Spec{
	Name: "object|encoding", Syntax: "key", Arity: 3, Flags: command.SpecReadOnly | command.SpecInspects,
	Since: "2.2.3", Complexity: "O(1)", Access: "RO", Tips: "nondeterministic_output", Exec: objectEncoding,
	Summary: "Returns the encoding that Redis would use for the value, such as embstr or listpack",
})

// objectEncoding executes OBJECT ENCODING. It returns the encoding that Redis would use for the value, for
// compatibility. The result says nothing about how KataKV stores the value.
func objectEncoding(tx command.Tx, args [][]byte) command.Reply {
	v := tx.Find(args[2])
	switch {
	case !v.Found():
		return command.Reply{}
	case v.Type != command.TypeString:
		return command.BulkReply([]byte(v.Type.DataType().Encoding(tx.Collection(args[2], v.Type))))
	case v.Size > maxEmbeddedBytes:
		return command.BulkReply([]byte("raw"))
	case v.Size <= syntax.MaxIntBytes:
		if _, ok := syntax.ParseInt(tx.Read(args[2], 0, v.Size)); ok {
			return command.BulkReply([]byte("int"))
		}
	}
	return command.BulkReply([]byte("embstr"))
}

var _ = Commands.Add(&command.Spec{
	Name: "object|refcount", Syntax: "key", Arity: 3, Flags: command.SpecReadOnly | command.SpecInspects,
	Since: "2.2.3", Complexity: "O(1)", Access: "RO", Tips: "nondeterministic_output", Exec: objectRefcount,
	Summary: "Returns 1: keys share no values",
})

func objectRefcount(tx command.Tx, args [][]byte) command.Reply {
	if !tx.Find(args[2]).Found() {
		return command.Reply{}
	}
	return command.IntReply(1)
}

// errNoAccessStats is the reply of a shard that keeps no access statistics for the key.
var errNoAccessStats = &katakv.Error{Code: subcode.NoAccessHistory, Message: subcode.NoAccessHistoryText}

var _ = Commands.Add(&command.Spec{
	Name: "object|idletime", Syntax: "key", Arity: 3, Flags: command.SpecReadOnly | command.SpecInspects,
	Since: "2.2.3", Complexity: "O(1)", Access: "RO",
	Tips: "nondeterministic_output", Exec: objectIdleTime,
	Summary: "Returns for how many seconds a key was not used; without maxmemory, a lower bound",
}, &command.Spec{
	Name: "object|freq", Syntax: "key", Arity: 3, Flags: command.SpecReadOnly | command.SpecInspects, Since: "4.0.0",
	Complexity: "O(1)", Access: "RO", Tips: "nondeterministic_output",
	Exec:    objectFrequency,
	Summary: "Returns the LFU counter of a key; without maxmemory, an estimate from sampled commands",
})

// LacksAccessStats reports whether the reply says that the shard keeps no access statistics.
func LacksAccessStats(r *command.Reply) bool {
	return r.Kind == command.ReplyError && r.Err.Code == subcode.NoAccessHistory
}

func objectIdleTime(tx command.Tx, args [][]byte) command.Reply {
	if !tx.Find(args[2]).Found() {
		return command.Reply{}
	}
	idle, _, _ := tx.Used(args[2])
	return command.IntReply(idle / 1000)
}

// objectFrequency executes OBJECT FREQ: it returns the key's LFU counter. A shard without access statistics returns an
// error that the client's node recognizes with [LacksAccessStats].
func objectFrequency(tx command.Tx, args [][]byte) command.Reply {
	if !tx.Find(args[2]).Found() {
		return command.Reply{}
	}
	_, frequency, known := tx.Used(args[2])
	if !known {
		return command.ErrorReply(errNoAccessStats)
	}
	return command.IntReply(int64(frequency))
}

// checkMemoryUsage validates the options of MEMORY USAGE key. SAMPLES may be repeated, and must not be negative.
func checkMemoryUsage(args [][]byte) *katakv.Error {
	for i := 3; i < len(args); i += 2 {
		if !syntax.EqualFold(args[i], "samples") || i+1 == len(args) {
			return syntax.ErrSyntax
		}
		if samples, ok := syntax.ParseInt(args[i+1]); !ok {
			return syntax.ErrNotInteger
		} else if samples < 0 {
			return syntax.ErrSyntax
		}
	}
	return nil
}

// usageSamples is how many elements MEMORY USAGE reads by default, which takes about 0.05 ms.
const usageSamples = 64

var _ = Commands.Add(&command.Spec{
	Name: "memory|usage", Syntax: "key [SAMPLES count]", Arity: -3, Flags: command.SpecReadOnly | command.SpecNoTouch,
	Group: command.GroupServer, Since: "4.0.0",
	Complexity: "O(M) for M elements that are looked at, 64 if there are so many", Access: "RO", Exec: memoryUsage,
	Options: checkMemoryUsage,
	Summary: "Returns the size of a key and its value in bytes; an estimate for a large collection",
})

// memoryUsage executes MEMORY USAGE. It returns the stored size of a key and its value, because keys take no memory
// permanently. The size of a collection is estimated from samples; the last SAMPLES option says how many.
func memoryUsage(tx command.Tx, args [][]byte) command.Reply {
	v := tx.Find(args[2])
	if !v.Found() {
		return command.Reply{}
	}
	bytes := v.Size
	if v.Type != command.TypeString {
		samples := int64(usageSamples)
		if len(args) > 3 {
			samples, _ = syntax.ParseInt(args[len(args)-1])
		}
		bytes = v.Type.DataType().Bytes(tx.Collection(args[2], v.Type), int(min(samples, math.MaxInt32)))
	}
	return command.IntReply(int64(len(args[2]) + bytes))
}
