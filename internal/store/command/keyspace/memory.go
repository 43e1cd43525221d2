package keyspace

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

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
	Name: "memory|usage", Syntax: "key [SAMPLES count]", Arity: -3, Flags: command.SpecReadOnly,
	Group: command.GroupServer, Since: "4.0.0",
	Complexity: "O(M) for M elements that are looked at, 64 if there are so many", Exec: memoryUsage,
	Options: checkMemoryUsage,
	Summary: "Returns the size of a key and its value in bytes; an estimate for a large collection",
})

// memoryUsage returns the stored size, because keys take no memory permanently.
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
