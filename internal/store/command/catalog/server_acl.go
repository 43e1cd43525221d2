package catalog

import "github.com/katakv/katakv/internal/store/command"

// aclSpecs are the subcommands of ACL.
func aclSpecs() []*command.Spec {
	const file = "users belong to the cluster, which keeps them: there is no file"
	return []*command.Spec{
		{
			Name: "setuser", Arity: -3, Flags: observing,
			Syntax: "username [rule [rule ...]]", Since: "6.0.0", Complexity: "O(N) for N rules",
			Summary: "Adds a user, or changes what one may do, for the whole cluster",
		},
		{
			Name: "getuser", Arity: 3, Flags: observing,
			Syntax: "username", Since: "6.0.0", Complexity: "O(N) for N rules", Summary: "Returns what a user may do",
		},
		{
			Name: "deluser", Arity: -3, Flags: observing,
			Syntax: "username [username ...]", Since: "6.0.0", Complexity: "O(N) for N connections",
			Summary: "Removes users, and closes their connections",
		},
		{
			Name: "list", Arity: 2, Flags: observing,
			Since: "6.0.0", Complexity: "O(N) for N users", Summary: "Returns the rules of all users",
		},
		{
			Name: "users", Arity: 2, Flags: observing,
			Since: "6.0.0", Complexity: "O(N) for N users", Summary: "Returns the names of all users",
		},
		{
			Name: "whoami", Arity: 2, Flags: command.SpecLoading | command.SpecStale,
			Since: "6.0.0", Complexity: "O(1)", Summary: "Returns the name of the connection's user",
		},
		{
			Name: "cat", Arity: -2, Flags: command.SpecLoading | command.SpecStale,
			Syntax: "[category]", Since: "6.0.0", Complexity: "O(N) for N commands",
			Summary: "Returns the categories, or the commands of one",
		},
		{
			Name: "genpass", Arity: -2, Flags: command.SpecLoading | command.SpecStale,
			Syntax: "[bits]", Since: "6.0.0", Complexity: "O(1)", Summary: "Returns a random password",
		},
		{
			Name: "log", Arity: -2, Flags: observing,
			Syntax: "[count | RESET]", Since: "6.0.0", Complexity: "O(N) for N entries",
			Summary: "Returns this port's denied requests, newest first",
		},
		{
			Name: "dryrun", Arity: -4, Flags: observing,
			Syntax: "username command [argument ...]", Since: "7.0.0", Complexity: "O(1)",
			Summary: "Says whether a user may execute a command, which is not executed",
		},
		{Name: "load", Arity: 2, Refusal: file},
		{Name: "save", Arity: 2, Refusal: file},
		command.HelpSpec(command.GroupServer),
	}
}
