package zset

import (
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

var _ = commands.Add(command.WaitingSpec(command.TypeSortedSet, &command.Spec{
	Name: "bzmpop", Syntax: "timeout numkeys key [key ...] <MIN | MAX> [COUNT count]", Arity: -5, CountAt: 2,
	TimeoutAt: 1, Flags: command.SpecWrite, Since: "7.0.0",
	Complexity: "O(K+M*log(N)) for K keys and M of N members", Options: skipFirst(checkSortedPopSeveral),
	// Behind the timeout stands what follows the name of ZMPOP.
	Exec:    func(tx command.Tx, args [][]byte) command.Reply { return sortedPopSeveral(tx, args[1:]) },
	Summary: "Like ZMPOP, but blocks until the timeout for a member",
}))

var _ = commands.Add(
	waitingSortedPopSpec("bzpopmin", "lowest", "min"),
	waitingSortedPopSpec("bzpopmax", "highest", "max"),
)

func waitingSortedPopSpec(name, which, end string) *command.Spec {
	return command.WaitingSpec(command.TypeSortedSet, &command.Spec{
		Name: name, Arity: -3, Flags: command.SpecWrite | command.SpecFast, FeatureLevel: 4, TimeoutAt: -1,
		FirstKey: 1, LastKey: -2, Step: 1, Syntax: "key [key ...] timeout", Since: "5.0.0",
		Complexity: "O(K+log(N)) for K keys and N members",
		Summary: "Removes the member with the " + which + " score from the first non-empty sorted set, and returns " +
			"it with key and score; blocks until the timeout, or indefinitely with 0",
		Exec: func(tx command.Tx, args [][]byte) command.Reply {
			keys := args[1 : len(args)-1]
			several := append([][]byte{nil, strconv.AppendInt(nil, int64(len(keys)), 10)}, keys...)
			reply := sortedPopSeveral(tx, append(several, []byte(end)))
			if reply.Kind == command.ReplyArray && len(reply.Array[1].Array) == 1 {
				reply.Array = append(reply.Array[:1], reply.Array[1].Array[0].Array...)
			}
			return reply
		},
	})
}

// skipFirst returns a check that ignores the first argument, for a command that has one more than the command for which
// check was written.
func skipFirst(check func(args [][]byte) *katakv.Error) func(args [][]byte) *katakv.Error {
	return func(args [][]byte) *katakv.Error { return check(args[1:]) }
}
