package catalog

import (
	"slices"

	"github.com/katakv/katakv/internal/store/command"
)

// anyState are the flags of commands that also work while the node starts or the cluster is unavailable.
const anyState = command.SpecLoading | command.SpecStale

var _ = serverCommands.Add(serverSpecs()...)

// serverSpecs returns the rows of the command table for server administration, such as INFO, CONFIG and ACL. They have
// no Exec, because the server answers them without a shard.
func serverSpecs() []*command.Spec {
	return slices.Concat(observingSpecs(), savingSpecs(), []*command.Spec{
		command.ContainerSpec("acl", anyState, "6.0.0", "Groups the commands for users", aclSpecs()...).
			With(command.Spec{Info: "noscript"}),
		{
			Name: "command", Arity: -1, Flags: anyState, Since: "2.8.13", Complexity: "O(N) for N commands",
			Tips:    "nondeterministic_output_order",
			Summary: "Describes every command", Subcommands: commandSpecs(),
		},
		command.ServerSpec("info", -1, anyState|command.SpecEndsBatch, "[section [section ...]]", "1.0.0", "O(1)",
			"Describes the node in sections of name:value lines").
			With(command.Spec{
				ACL:  "@dangerous @slow",
				Tips: "nondeterministic_output request_policy:all_shards response_policy:special",
			}),
		command.ContainerSpec("config", observing, "2.0.0", "Groups the commands for parameters", configSpecs()...).
			With(command.Spec{Info: "noscript"}),
		command.ServerSpec("role", 1, command.SpecAdmin|connectionFlags, "", "2.8.12", "O(1)",
			"Returns master and the replicas of the node, or slave and the primary on a standby").
			With(command.Spec{Info: "-admin noscript"}),
		command.ServerSpec("time", 1, connectionFlags|command.SpecEndsBatch, "", "2.6.0", "O(1)",
			"Returns the node's clock as seconds and microseconds").
			With(command.Spec{Tips: "nondeterministic_output"}),
		command.ServerSpec("lolwut", -1, connectionFlags, "[VERSION version]", "5.0.0", "O(1)",
			"Shows a small picture, and the versions").With(command.Spec{ACL: "@read @fast", Info: "readonly"}),
	})
}

// commandSpecs are the subcommands of COMMAND.
func commandSpecs() []*command.Spec {
	return []*command.Spec{
		command.ServerSpec("count", 2, anyState, "", "2.8.13", "O(1)", "Returns the number of commands"),
		command.ServerSpec("docs", -2, anyState, "[command-name [command-name ...]]", "7.0.0", "O(N) for N commands",
			"Returns the documentation of commands").With(command.Spec{Tips: "nondeterministic_output_order"}),
		command.ServerSpec("info", -2, anyState, "[command-name [command-name ...]]", "2.8.13", "O(N) for N commands",
			"Returns arity, flags and keys of commands").With(command.Spec{Tips: "nondeterministic_output_order"}),
		command.ServerSpec("list", -2, anyState,
			"[FILTERBY <MODULE name | ACLCAT category | PATTERN pattern>]", "7.0.0", "O(N) for N commands",
			"Returns the names of the commands").With(command.Spec{Tips: "nondeterministic_output_order"}),
		command.ServerSpec("getkeys", -3, anyState, "command [argument ...]", "2.8.13", "O(N) for N arguments",
			"Returns the keys of a whole command"),
		command.ServerSpec("getkeysandflags", -3, anyState, "command [argument ...]", "7.0.0", "O(N) for N arguments",
			"Returns the keys of a whole command, and what it does with them"),
		command.HelpSpec("5.0.0"),
	}
}

// configSpecs returns the rows for the subcommands of CONFIG, which the server answers without a shard. A row with a
// Refusal exists only to tell the user why the command is not supported.
func configSpecs() []*command.Spec {
	return []*command.Spec{
		command.ServerSpec("get", -3, observing, "parameter [parameter ...]", "2.0.0", "O(N) for N parameters",
			"Returns parameters by name or pattern"),
		command.HelpSpec("5.0.0"),
		command.ServerSpec("set", -4, intervening, "parameter value [parameter value ...]", "2.0.0",
			"O(N) for N parameters",
			"Changes parameters of the cluster, or of nodes until they stop").
			With(command.Spec{Tips: "request_policy:all_nodes response_policy:all_succeeded"}),
		command.ServerSpec("resetstat", 2, observing, "", "2.0.0", "O(1)", "Resets this port's counters in INFO").
			With(command.Spec{Tips: "request_policy:all_nodes response_policy:all_succeeded"}),
		{
			Name: "rewrite", Arity: 2,
			Refusal: "configuration files are never written; under `katakv serve` the cluster's parameters " +
				"persist without it, and all others must be set at each start",
		},
	}
}

// The commands that work on two databases.
var _ = serverCommands.Add(&command.Spec{
	Name: "move", Syntax: "key db", Arity: 3, Flags: command.SpecWrite | command.SpecFast, Group: command.GroupKeyspace,
	Since: "1.0.0", FirstKey: 1, LastKey: 1, Step: 1,
	Complexity: "O(N) for a value of N bytes",
	Summary:    "Moves a key to another database, unless it exists there",
}, &command.Spec{
	Name: "swapdb", Syntax: "index1 index2", Arity: 3, Flags: command.SpecWrite | command.SpecFast, Since: "4.0.0",
	Complexity: "O(N) for N bytes in both databases",
	ACL:        "@keyspace @write @fast @dangerous",
	Summary:    "Exchanges the keys of two databases from 1 to 15",
})
