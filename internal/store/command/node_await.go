package command

import (
	"slices"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
)

// A command such as BLPOP can wait for lists in several slots only if somebody else does so for it: the node that was
// asked. It waits for each key by an operation that takes nothing, and then sends commands that do not wait.

var _ = registerForNodes(&Spec{
	Name: "awaitelements", Arity: 4, Flags: SpecReadOnly, FirstKey: 1, LastKey: 1, Step: 1, FeatureLevel: feature.Level10,
	Exec: func(tx Tx, args [][]byte) Reply {
		if of, _ := ParseInt(args[2]); tx.Find(args[1]).Type == Type(of) {
			return IntReply(1)
		}
		return Reply{}
	},
	Options: func(args [][]byte) *katakv.Error {
		of, ok := ParseInt(args[2])
		timeout, valid := ParseInt(args[3])
		if !ok || of <= int64(TypeString) || of >= int64(len(typeNames)) || !valid || timeout < 0 {
			return errSyntax
		}
		return nil
	},
	wait: func(args [][]byte) *Wait {
		of, _ := ParseInt(args[2])
		ms, _ := ParseInt(args[3])
		return &Wait{
			Type: Type(of), Keys: 1, Timeout: time.Duration(ms) * time.Millisecond, TimeoutAt: 3, inMilliseconds: true,
		}
	},
})

// AwaitElements returns the operation that waits until a key holds a collection of some type. Its reply is nil if none
// was there in time. Zero means without limit.
func AwaitElements(key []byte, of Type, timeout time.Duration) Operation {
	return New("awaitelements", key, strconv.AppendInt(nil, int64(of), 10),
		strconv.AppendInt(nil, (timeout+time.Millisecond-1).Milliseconds(), 10))
}

// AtOnce returns an operation that waits for elements as one that does not. If it takes elements of several keys, it
// only looks at the i-th.
func (op *Operation) AtOnce(i int) Operation {
	now := *op
	now.Wait = nil
	if op.Wait.Keys == 1 {
		return now
	}
	positions := op.Spec.keyPositions(op.Args)
	first, behind := positions.at(0), positions.at(op.Wait.Keys-1)+1
	now.Args = slices.Concat(op.Args[:first], [][]byte{op.Key(i)}, op.Args[behind:])
	if op.Spec.CountAt > 0 {
		now.Args[op.Spec.CountAt] = []byte("1")
	}
	return now
}
