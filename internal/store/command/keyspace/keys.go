package keyspace

import "github.com/katakv/katakv/internal/store/command"

// Commands are the rows of this package.
var Commands = command.Family{Group: command.GroupKeyspace}

var _ = Commands.Add(&command.Spec{
	Name: "type", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly | command.SpecFast | command.SpecNoTouch,
	Since: "1.0.0", Complexity: "O(1)", Access: "RO",
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		return command.StatusReply(tx.Find(args[1]).Type.String())
	},
	Summary: "Returns what kind of value a key holds, or none",
})

var _ = Commands.Add(command.ServerSpec("wait", 3, command.SpecStale,
	"numreplicas timeout", "3.0.0", "O(1)",
	"Returns at once how many other replicas hold every write acknowledged so far").
	With(command.Spec{
		ACL: "@slow @connection", Tips: "request_policy:all_shards response_policy:agg_min", Info: "blocking",
	}))

var _ = Commands.Add(&command.Spec{
	Name: "del", Syntax: "key [key ...]", Arity: -2, FirstKey: 1, LastKey: -1, Step: 1, Flags: command.SpecWrite,
	Since: "1.0.0", Complexity: "O(N) for N keys", Join: command.JoinSum, Access: "RM delete",
	Evidence: command.EvidenceCount, Tips: "request_policy:multi_shard response_policy:agg_sum", PerKey: "del",
	Exec:    Del,
	Summary: "Deletes keys and returns how many existed",
})

var _ = Commands.Add(&command.Spec{
	Name: "unlink", Syntax: "key [key ...]", Arity: -2, FirstKey: 1, LastKey: -1, Step: 1,
	Flags: command.SpecWrite | command.SpecFast, Since: "4.0.0", Complexity: "O(N) for N keys", Join: command.JoinSum,
	Access: "RM delete", Evidence: command.EvidenceCount, Tips: "request_policy:multi_shard response_policy:agg_sum",
	PerKey: "unlink", Exec: Del,
	Summary: "Deletes keys, as DEL does",
})

// Del executes DEL and UNLINK, and returns how many keys it deleted.
func Del(tx command.Tx, args [][]byte) command.Reply {
	n := int64(0)
	for _, key := range args[1:] {
		if tx.Exists(key) { // false for a key that is named a second time
			tx.Delete(key)
			command.NotifyDeleted(tx, key)
			n++
		}
	}
	return command.IntReply(n)
}

var _ = Commands.Add(&command.Spec{
	Name: "exists", Syntax: "key [key ...]", Arity: -2, FirstKey: 1, LastKey: -1, Step: 1,
	Flags: command.SpecReadOnly | command.SpecFast | command.SpecNoTouch, Since: "1.0.0", Complexity: "O(N) for N keys",
	Join: command.JoinSum, Access: "RO", Tips: "request_policy:multi_shard response_policy:agg_sum", Exec: exists,
	Summary: "Returns how many of the keys exist, counting repeats",
})

var _ = Commands.Add(&command.Spec{
	Name: "touch", Syntax: "key [key ...]", Arity: -2, FirstKey: 1, LastKey: -1, Step: 1,
	Flags: command.SpecReadOnly | command.SpecFast, Since: "3.2.1", Complexity: "O(N) for N keys",
	Join: command.JoinSum, Access: "RO", Tips: "request_policy:multi_shard response_policy:agg_sum", Exec: exists,
	Summary: "Returns how many of the keys exist, as EXISTS does",
})

// exists executes EXISTS and TOUCH: it returns how many of the keys exist. A key counts each time that it is named.
func exists(tx command.Tx, args [][]byte) command.Reply {
	n := int64(0)
	for _, key := range args[1:] {
		if tx.Find(key).Found() {
			n++
		}
	}
	return command.IntReply(n)
}
