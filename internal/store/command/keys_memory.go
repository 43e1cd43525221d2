package command

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/stream"
)

func checkMemoryUsage(args [][]byte) *katakv.Error {
	for i := 3; i < len(args); i += 2 {
		if !equalFold(args[i], "samples") || i+1 == len(args) {
			return errSyntax
		}
		if samples, ok := ParseInt(args[i+1]); !ok {
			return errNotInteger
		} else if samples < 0 {
			return errSyntax
		}
	}
	return nil
}

// usageSamples is how many elements MEMORY USAGE reads by default, which takes about 0.05 ms.
const usageSamples = 64

var _ = register(&Spec{
	Name: "memory|usage", Syntax: "key [SAMPLES count]", Arity: -3, Flags: SpecReadOnly, Group: GroupServer,
	Since: "4.0.0", Complexity: "O(M) for M elements that are looked at, 64 if there are so many",
	Exec: memoryUsage, Options: checkMemoryUsage,
	Summary: "Returns the size of a key and its value in bytes; an estimate for a large collection",
})

// memoryUsage returns the stored size, because keys take no memory permanently.
func memoryUsage(tx Tx, args [][]byte) Reply {
	v := tx.Find(args[2])
	if !v.Found() {
		return Reply{}
	}
	bytes := v.Size
	if v.Type != TypeString {
		samples := int64(usageSamples)
		if len(args) > 3 {
			samples, _ = ParseInt(args[len(args)-1])
		}
		sampled := int(min(samples, math.MaxInt32))
		if held := tx.Collection(args[2], v.Type); v.Type == TypeStream {
			bytes = stream.Open(held).Bytes(sampled)
		} else {
			bytes = collection.Bytes(held, sampled)
		}
	}
	return IntReply(int64(len(args[2]) + bytes))
}
