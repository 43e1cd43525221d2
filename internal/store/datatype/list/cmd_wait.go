package list

import (
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
)

var _ = commands.Add(
	waitingPopSpec("blpop", "first", collection.Left),
	waitingPopSpec("brpop", "last", collection.Right),
)

func waitingPopSpec(name, which string, from collection.End) *command.Spec {
	return command.WaitingSpec(command.TypeList, &command.Spec{
		Name: name, Arity: -3, Flags: command.SpecWrite, FeatureLevel: 4, TimeoutAt: -1, FirstKey: 1, LastKey: -2,
		Step: 1, Syntax: "key [key ...] timeout", Since: "2.0.0", Complexity: "O(N) for N keys",
		Summary: "Removes the " + which + " element of the first non-empty list, and returns it with the key; blocks" +
			" until the timeout, or indefinitely with 0",
		Exec: func(tx command.Tx, args [][]byte) command.Reply {
			reply := popSeveral(tx, &popSeveralOptions{keys: args[1 : len(args)-1], from: from, count: 1})
			if reply.Kind == command.ReplyArray && len(reply.Array[1].Array) == 1 {
				reply.Array[1] = reply.Array[1].Array[0]
			}
			return reply
		},
	})
}
