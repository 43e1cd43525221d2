package catalog

import "github.com/katakv/katakv/internal/store/command"

var _ = serverCommands.Add(transactionSpecs()...)

// transactionSpecs are the commands with which clients make transactions. The connection collects the commands after
// MULTI and sends them to the shard as one operation; see [txn.Transaction].
func transactionSpecs() []*command.Spec {
	const flags = command.SpecLoading | command.SpecStale | command.SpecFast
	return []*command.Spec{
		{
			Name: "multi", Arity: 1, Flags: flags, Group: command.GroupTransactions, Since: "1.2.0", Complexity: "O(1)",
			Summary: "Begins a transaction: commands are queued until EXEC",
		},
		{
			Name: "exec", Arity: 1, Flags: command.SpecLoading | command.SpecStale, Group: command.GroupTransactions,
			Since: "1.2.0", Complexity: "that of the commands",
			Summary: "Executes the queued commands atomically, also across shards; returns nil if a watched key has " +
				"changed",
		},
		{
			Name: "discard", Arity: 1, Flags: flags, Group: command.GroupTransactions, Since: "2.0.0",
			Complexity: "O(1)",
			Summary:    "Discards the queued commands and unwatches all keys",
		},
		{
			Name: "watch", Arity: -2, Flags: command.SpecFast, Group: command.GroupTransactions, FirstKey: 1,
			LastKey: -1, Step: 1, Syntax: "key [key ...]", Since: "2.2.0", Complexity: "O(N) for N keys",
			Summary: "Aborts the next transaction if one of the keys changes before EXEC",
		},
		{
			Name: "unwatch", Arity: 1, Flags: flags, Group: command.GroupTransactions, Since: "2.2.0",
			Complexity: "O(1)",
			Summary:    "Unwatches all keys",
		},
	}
}
