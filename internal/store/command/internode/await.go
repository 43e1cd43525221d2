package internode

import (
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// A command such as BLPOP can wait for lists in several slots only if somebody else does so for it: the node that was
// asked. It waits for each key by an operation that takes nothing, and then sends commands that do not wait.

var _ = Commands.AddInternal(&command.Spec{
	Name: "awaitelements", Arity: 4, Flags: command.SpecReadOnly, FirstKey: 1, LastKey: 1, Step: 1,
	FeatureLevel: feature.Level10,
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		if of, _ := syntax.ParseInt(args[2]); tx.Find(args[1]).Type == command.Type(of) {
			return command.IntReply(1)
		}
		return command.Reply{}
	},
	Options: func(args [][]byte) *katakv.Error {
		of, ok := syntax.ParseInt(args[2])
		timeout, valid := syntax.ParseInt(args[3])
		if !ok || !command.IsCollection(of) || !valid || timeout < 0 {
			return syntax.ErrSyntax
		}
		return nil
	},
	Wait: func(args [][]byte) *command.Wait {
		of, _ := syntax.ParseInt(args[2])
		ms, _ := syntax.ParseInt(args[3])
		blocking := syntax.Blocking{Timeout: time.Duration(ms) * time.Millisecond, TimeoutAt: 3, InMilliseconds: true}
		return &command.Wait{Blocking: blocking, Type: command.Type(of), Keys: 1}
	},
})

// AwaitElements returns the operation that waits until a key holds a collection of some type. Its reply is nil if none
// was there in time. Zero means without limit.
func AwaitElements(key []byte, of command.Type, timeout time.Duration) command.Operation {
	return command.New("awaitelements", key, strconv.AppendInt(nil, int64(of), 10),
		strconv.AppendInt(nil, (timeout+time.Millisecond-1).Milliseconds(), 10))
}
