package catalog

import "github.com/katakv/katakv/internal/store/command"

// aclSpecs returns the rows for the subcommands of ACL, which the server answers without a shard. A row with a Refusal
// exists only to tell the user why the command is not supported.
func aclSpecs() []*command.Spec {
	const file = "the cluster stores the users; only redis-server with an aclfile has a file"
	return []*command.Spec{
		command.ServerSpec("setuser", -3, intervening, "username [rule [rule ...]]", "6.0.0", "O(N) for N rules",
			"Adds a user, or changes what one may do, for the whole cluster").
			With(command.Spec{Tips: "request_policy:all_nodes response_policy:all_succeeded"}),
		command.ServerSpec("getuser", 3, observing, "username", "6.0.0", "O(N) for N rules",
			"Returns what a user may do"),
		command.ServerSpec("deluser", -3, intervening, "username [username ...]", "6.0.0", "O(N) for N connections",
			"Removes users, and closes their connections").
			With(command.Spec{Tips: "request_policy:all_nodes response_policy:all_succeeded"}),
		command.ServerSpec("list", 2, observing, "", "6.0.0", "O(N) for N users", "Returns the rules of all users"),
		command.ServerSpec("users", 2, observing, "", "6.0.0", "O(N) for N users", "Returns the names of all users"),
		command.ServerSpec("whoami", 2, anyState, "", "6.0.0", "O(1)", "Returns the name of the connection's user"),
		command.ServerSpec("cat", -2, anyState, "[category]", "6.0.0", "O(N) for N commands",
			"Returns the categories, or the commands of one"),
		command.ServerSpec("genpass", -2, anyState, "[bits]", "6.0.0", "O(1)", "Returns a random password"),
		command.ServerSpec("log", -2, observing, "[count | RESET]", "6.0.0", "O(N) for N entries",
			"Returns this port's denied requests, newest first"),
		command.ServerSpec("dryrun", -4, observing, "username command [argument ...]", "7.0.0", "O(1)",
			"Says whether a user may execute a command, which is not executed"),
		{Name: "load", Arity: 2, Flags: command.SpecAdmin | command.SpecNoMulti, Refusal: file},
		{Name: "save", Arity: 2, Flags: command.SpecAdmin | command.SpecNoMulti, Refusal: file},
		command.HelpSpec("5.0.0"),
	}
}
