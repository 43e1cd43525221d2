package catalog

import "github.com/katakv/katakv/internal/store/command"

// clientSpecs are the subcommands of CLIENT.
func clientSpecs() []*command.Spec {
	return []*command.Spec{
		command.ServerSpec("id", 2, connectionFlags, "", "5.0.0", "O(1)",
			"Returns the connection's id").With(command.Spec{ACL: "@slow @connection", Info: "-fast"}),
		command.ServerSpec("getname", 2, connectionFlags, "", "2.6.9", "O(1)",
			"Returns the connection's name").With(command.Spec{ACL: "@slow @connection", Info: "-fast"}),
		command.ServerSpec("setname", 3, connectionFlags, "connection-name", "2.6.9", "O(1)",
			"Names the connection").
			With(command.Spec{
				ACL: "@slow @connection", Tips: "request_policy:all_nodes response_policy:all_succeeded", Info: "-fast",
			}),
		command.ServerSpec("setinfo", 4, connectionFlags|command.SpecEndsBatch,
			"LIB-NAME libname | LIB-VER libver",
			"7.2.0", "O(1)", "Sets the name or version of the client library").
			With(command.Spec{
				ACL: "@slow @connection", Tips: "request_policy:all_nodes response_policy:all_succeeded", Info: "-fast",
			}),
		command.ServerSpec("capa", -3, anyState, "capability [capability ...]", "8.0.0", "O(1)",
			"Declares what the client can handle. REDIRECT has no effect: the plain port forwards commands"),
		{
			Name: "import-source", Arity: 3,
			Refusal: "there is no import mode that suspends expiry; use `katakv import`",
		},
		command.ServerSpec("info", 2, anyState|command.SpecEndsBatch,
			"", "6.2.0", "O(1)", "Describes the connection").
			With(command.Spec{Tips: "nondeterministic_output"}),
		command.ServerSpec("list", -2, observing,
			"[NODE node-id] [TYPE <NORMAL | MASTER | REPLICA | PUBSUB>] [ID client-id [client-id ...]]", "2.4.0",
			"O(N) for N connections",
			"Describes connections: of all nodes, or on the cluster port of that port").
			With(command.Spec{Tips: "nondeterministic_output"}),
		command.HelpSpec("5.0.0"),
	}
}

// clientControlSpecs are the subcommands of CLIENT that control connections and their replies.
func clientControlSpecs() []*command.Spec {
	return []*command.Spec{
		command.ServerSpec("kill", -3, intervening,
			"ip:port | [ID client-id] [TYPE <NORMAL | MASTER | SLAVE | REPLICA | PUBSUB>] "+
				"[USER username] [ADDR ip:port] [LADDR ip:port] [MAXAGE seconds] [SKIPME <YES | NO>] [NODE node-id]",
			"2.4.0", "O(N) for N connections",
			"Closes connections: of all nodes, or on the cluster port of that port unless they are named"),
		command.ServerSpec("pause", -3, intervening, "timeout [WRITE | ALL]", "3.0.0", "O(1)",
			"Pauses all commands or only writes, for a number of milliseconds"),
		command.ServerSpec("unpause", 2, observing|command.SpecWhilePaused, "", "6.2.0", "O(N) for N clients that wait",
			"Ends CLIENT PAUSE"),
		command.ServerSpec("unblock", -3, intervening, "client-id [TIMEOUT | ERROR]", "5.0.0", "O(1)",
			"Unblocks a blocked client with a timeout or an error"),
		command.ServerSpec("reply", 3, anyState|command.SpecEndsBatch, "<ON | OFF | SKIP>", "3.2.0", "O(1)",
			"Chooses whether commands are answered: all, none, or all but the next"),
		command.ServerSpec("no-evict", 3, observing, "<ON | OFF>", "7.0.0", "O(1)",
			"Has no effect; no connection is ever closed to save memory"),
		command.ServerSpec("no-touch", 3, anyState|command.SpecEndsBatch, "<ON | OFF>", "7.2.0", "O(1)",
			"Sets whether commands but TOUCH leave a key's idle time and frequency as they are, by which "+
				"databases with a limit evict"),
		command.ServerSpec("getredir", 2, anyState, "", "6.0.0", "O(1)",
			"Returns which client gets the messages of CLIENT TRACKING: 0 means this one, -1 that it is off"),
		command.ServerSpec("trackinginfo", 2, anyState|command.SpecRunsWhenParsed,
			"", "6.2.0", "O(1)", "Returns the options of CLIENT TRACKING"),
		command.ServerSpec("tracking", -3, anyState|command.SpecEndsBatch,
			"<ON | OFF> [REDIRECT client-id] [PREFIX prefix [PREFIX prefix ...]] [BCAST] [OPTIN] [OPTOUT] "+
				"[NOLOOP]", "6.0.0", "O(1)",
			"Controls invalidation messages for client-side caching"),
		command.ServerSpec("caching", 3, anyState|command.SpecRunsWhenParsed, "<YES | NO>", "6.0.0", "O(1)",
			"Says whether the keys of the next command are tracked, with OPTIN or OPTOUT"),
	}
}
