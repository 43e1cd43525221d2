package catalog

import (
	"slices"

	"github.com/katakv/katakv/internal/store/command"
)

const connectionFlags = anyState | command.SpecFast

// The commands that concern one connection.
var _ = connectionCommands.Add(
	command.ServerSpec("ping", -1,
		connectionFlags|command.SpecReplicatesNothing|command.SpecWhileSubscribed,
		"[message]", "1.0.0", "O(1)", "Returns PONG or the message").
		With(command.Spec{Tips: "request_policy:all_shards response_policy:all_succeeded"}),
	command.ServerSpec("echo", 2, connectionFlags, "message", "1.0.0", "O(1)",
		"Returns the message"),
	command.ServerSpec("hello", -1, connectionFlags|command.SpecNoAuth,
		"[protover [AUTH username password] [SETNAME clientname]]", "6.0.0", "O(1)",
		"Chooses the protocol version and describes the server").With(command.Spec{Info: "noscript allow_busy"}),
	command.ServerSpec("auth", -2, connectionFlags|command.SpecNoAuth, "[username] password",
		"1.0.0", "O(1)", "Authenticates the connection; without a username, as the default user").
		With(command.Spec{Info: "noscript allow_busy"}),
	command.ServerSpec("select", 2, connectionFlags|command.SpecRunsWhenParsed, "index", "1.0.0",
		"O(1)", "Chooses the database, 0 to 15; the cluster port has 0 only"),
	command.ServerSpec("quit", -1,
		connectionFlags|command.SpecNoAuth|command.SpecWhileSubscribed|command.SpecNotQueued|
			command.SpecWhilePaused, "",
		"1.0.0", "O(1)", "Closes the connection after the replies before it").
		With(command.Spec{Info: "noscript allow_busy"}),
	command.ServerSpec("reset", 1,
		connectionFlags|command.SpecNoAuth|command.SpecWhileSubscribed|command.SpecNotQueued, "",
		"6.2.0", "O(1)", "Gives the connection the state of a new one").
		With(command.Spec{Info: "noscript allow_busy"}),
	&command.Spec{
		Name: "client", Arity: -2, Flags: anyState, Syntax: "subcommand [argument ...]", Since: "2.4.0",
		Complexity: "depends on the subcommand", Info: "noscript",
		Summary:     "Groups the commands for connections",
		Subcommands: slices.Concat(clientSpecs(), clientControlSpecs()),
	})

var _ = transactionCommands.Add(transactionSpecs()...)

// transactionSpecs are the commands with which clients make transactions. The connection collects the commands after
// MULTI and sends them to the shard as one operation; see [txn.Transaction].
func transactionSpecs() []*command.Spec {
	const flags = anyState | command.SpecFast
	return []*command.Spec{
		command.ServerSpec("multi", 1, flags|command.SpecReplicatesNothing|command.SpecNotQueued,
			"", "1.2.0", "O(1)", "Begins a transaction: commands are queued until EXEC").
			With(command.Spec{Info: "noscript allow_busy"}),
		command.ServerSpec("exec", 1,
			anyState|command.SpecReplicatesNothing|command.SpecNotQueued, "", "1.2.0",
			"that of the commands",
			"Executes the queued commands atomically, also across shards; returns nil if a watched key has "+
				"changed").With(command.Spec{Info: "noscript skip_slowlog"}),
		command.ServerSpec("discard", 1, flags|command.SpecNotQueued, "", "2.0.0", "O(1)",
			"Discards the queued commands and unwatches all keys").With(command.Spec{Info: "noscript allow_busy"}),
		{
			Name: "watch", Arity: -2, Flags: command.SpecFast | command.SpecNotQueued,
			FirstKey: 1, LastKey: -1, Step: 1, Syntax: "key [key ...]", Since: "2.2.0", Complexity: "O(N) for N keys",
			Access: "RO", Info: "noscript allow_busy",
			Summary: "Aborts the next transaction if one of the keys changes before EXEC",
		},
		command.ServerSpec("unwatch", 1, flags, "", "2.2.0", "O(1)", "Unwatches all keys").
			With(command.Spec{Info: "noscript allow_busy"}),
	}
}
