package catalog

import (
	"slices"

	"github.com/katakv/katakv/internal/store/command"
)

var _ = serverCommands.Add(serverSpecs()...)

// serverSpecs are the commands that describe the node and its commands.
func serverSpecs() []*command.Spec {
	return slices.Concat(observingSpecs(), savingSpecs(), []*command.Spec{
		{
			Name: "acl", Arity: -2, Flags: command.SpecLoading | command.SpecStale,
			Syntax: "subcommand [argument ...]", Since: "6.0.0", Complexity: "depends on the subcommand",
			Summary: "Groups the commands for users", Subcommands: aclSpecs(),
		},
		{
			Name: "command", Arity: -1, Flags: command.SpecLoading | command.SpecStale, Since: "2.8.13",
			Complexity: "O(N) for N commands", Summary: "Describes every command", Subcommands: commandSpecs(),
		},
		{
			Name: "info", Arity: -1, Flags: command.SpecLoading | command.SpecStale,
			Syntax: "[section [section ...]]", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Describes the node in sections of name:value lines",
		},
		{
			Name: "config", Arity: -2, Flags: command.SpecAdmin | command.SpecLoading | command.SpecStale,
			Syntax: "subcommand [argument ...]", Since: "2.0.0", Complexity: "depends on the subcommand",
			Summary: "Groups the commands for parameters", Subcommands: configSpecs(),
		},
		{
			Name: "role", Arity: 1,
			Flags: command.SpecAdmin | command.SpecLoading | command.SpecStale | command.SpecFast, Since: "2.8.12",
			Complexity: "O(1)",
			Summary:    "Returns master and the replicas of the node, or slave and the primary on a standby",
		},
		{
			Name: "time", Arity: 1, Flags: command.SpecLoading | command.SpecStale | command.SpecFast,
			Since: "2.6.0", Complexity: "O(1)", Summary: "Returns the node's clock as seconds and microseconds",
		},
		{
			Name: "lolwut", Arity: -1, Flags: command.SpecLoading | command.SpecStale | command.SpecFast,
			Syntax: "[VERSION version]", Since: "5.0.0", Complexity: "O(1)",
			Summary: "Shows a small picture, and the versions",
		},
	})
}

// commandSpecs are the subcommands of COMMAND.
func commandSpecs() []*command.Spec {
	return []*command.Spec{
		{
			Name: "count", Arity: 2, Flags: command.SpecLoading | command.SpecStale,
			Since: "2.8.13", Complexity: "O(1)", Summary: "Returns the number of commands",
		},
		{
			Name: "docs", Arity: -2, Flags: command.SpecLoading | command.SpecStale,
			Syntax: "[command-name [command-name ...]]", Since: "7.0.0", Complexity: "O(N) for N commands",
			Summary: "Returns the documentation of commands",
		},
		{
			Name: "info", Arity: -2, Flags: command.SpecLoading | command.SpecStale,
			Syntax: "[command-name [command-name ...]]", Since: "2.8.13", Complexity: "O(N) for N commands",
			Summary: "Returns arity, flags and keys of commands",
		},
		{
			Name: "list", Arity: -2, Flags: command.SpecLoading | command.SpecStale,
			Syntax: "[FILTERBY <MODULE name | ACLCAT category | PATTERN pattern>]", Since: "7.0.0",
			Complexity: "O(N) for N commands",
			Summary:    "Returns the names of the commands",
		},
		{
			Name: "getkeys", Arity: -3, Flags: command.SpecLoading | command.SpecStale,
			Syntax: "command [argument ...]", Since: "2.8.13", Complexity: "O(N) for N arguments",
			Summary: "Returns the keys of a whole command",
		},
		{
			Name: "getkeysandflags", Arity: -3, Flags: command.SpecLoading | command.SpecStale,
			Syntax: "command [argument ...]", Since: "7.0.0", Complexity: "O(N) for N arguments",
			Summary: "Returns the keys of a whole command, and what it does with them",
		},
		{
			Name: "help", Arity: 2, Flags: command.SpecLoading | command.SpecStale,
			Since: "5.0.0", Complexity: "O(1)", Summary: "Lists the subcommands",
		},
	}
}

// configSpecs are the subcommands of CONFIG.
func configSpecs() []*command.Spec {
	return []*command.Spec{
		{
			Name: "get", Arity: -3, Flags: command.SpecAdmin | command.SpecLoading | command.SpecStale,
			Syntax: "parameter [parameter ...]", Since: "2.0.0", Complexity: "O(N) for N parameters",
			Summary: "Returns parameters by name or pattern",
		},
		{
			Name: "help", Arity: 2, Flags: command.SpecLoading | command.SpecStale,
			Since: "5.0.0", Complexity: "O(1)", Summary: "Lists the subcommands",
		},
		{
			Name: "set", Arity: -4, Flags: command.SpecAdmin | command.SpecLoading | command.SpecStale,
			Syntax: "parameter value [parameter value ...]", Since: "2.0.0", Complexity: "O(N) for N parameters",
			Summary: "Changes parameters of this port until the node stops, or of the whole cluster",
		},
		{
			Name: "resetstat", Arity: 2, Flags: command.SpecAdmin | command.SpecLoading | command.SpecStale,
			Since: "2.0.0", Complexity: "O(1)", Summary: "Resets this port's counters in INFO",
		},
		{
			Name: "rewrite", Arity: 2,
			Refusal: "what CONFIG SET changes for the cluster is kept without it, and what it changes for a port " +
				"must be set after each start; a node's own settings are flags, variables or a file: see " +
				"`katakv serve --help`",
		},
	}
}
