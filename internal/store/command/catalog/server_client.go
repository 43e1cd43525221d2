package catalog

import "github.com/katakv/katakv/internal/store/command"

// clientSpecs are the subcommands of CLIENT.
func clientSpecs() []*command.Spec {
	return []*command.Spec{
		{
			Name: "id", Arity: 2, Flags: connectionFlags, Group: command.GroupConnection,
			Since: "5.0.0", Complexity: "O(1)", Summary: "Returns the connection's id",
		},
		{
			Name: "getname", Arity: 2, Flags: connectionFlags, Group: command.GroupConnection,
			Since: "2.6.9", Complexity: "O(1)", Summary: "Returns the connection's name",
		},
		{
			Name: "setname", Arity: 3, Flags: connectionFlags, Group: command.GroupConnection,
			Syntax: "connection-name", Since: "2.6.9", Complexity: "O(1)", Summary: "Names the connection",
		},
		{
			Name: "setinfo", Arity: 4, Flags: connectionFlags, Group: command.GroupConnection,
			Syntax: "LIB-NAME libname | LIB-VER libver", Since: "7.2.0", Complexity: "O(1)",
			Summary: "Sets the name or version of the client library",
		},
		{
			Name: "capa", Arity: -3, Flags: command.SpecLoading | command.SpecStale, Group: command.GroupConnection,
			Syntax: "capability [capability ...]", Since: "8.0.0", Complexity: "O(1)",
			Summary: "Declares what the client can handle. REDIRECT has no effect: the plain port forwards commands",
		},
		{
			Name: "import-source", Arity: 3, Group: command.GroupConnection,
			Refusal: "there is no import mode that suspends expiry; use `katakv import`",
		},
		{
			Name: "info", Arity: 2, Flags: command.SpecLoading | command.SpecStale, Group: command.GroupConnection,
			Since: "6.2.0", Complexity: "O(1)", Summary: "Describes the connection",
		},
		{
			Name: "list", Arity: -2, Flags: command.SpecLoading | command.SpecStale | command.SpecAdmin,
			Group:  command.GroupConnection,
			Syntax: "[TYPE <NORMAL | MASTER | REPLICA | PUBSUB>] [ID client-id [client-id ...]]", Since: "2.4.0",
			Complexity: "O(N) for N connections", Summary: "Describes the connections of this port",
		},
		{
			Name: "help", Arity: 2, Flags: command.SpecLoading | command.SpecStale, Group: command.GroupConnection,
			Since: "5.0.0", Complexity: "O(1)", Summary: "Lists the subcommands",
		},
	}
}

// clientControlSpecs are the subcommands of CLIENT that control connections and their replies.
func clientControlSpecs() []*command.Spec {
	return []*command.Spec{
		{
			Name: "kill", Arity: -3, Flags: command.SpecLoading | command.SpecStale | command.SpecAdmin,
			Group: command.GroupConnection,
			Syntax: "ip:port | [ID client-id] [TYPE <NORMAL | MASTER | SLAVE | REPLICA | PUBSUB>] " +
				"[USER username] [ADDR ip:port] [LADDR ip:port] [MAXAGE seconds] [SKIPME <YES | NO>]",
			Since: "2.4.0", Complexity: "O(N) for N connections", Summary: "Closes connections of this port",
		},
		{
			Name: "pause", Arity: -3, Flags: command.SpecLoading | command.SpecStale | command.SpecAdmin,
			Group: command.GroupConnection, Syntax: "timeout [WRITE | ALL]", Since: "3.0.0", Complexity: "O(1)",
			Summary: "Pauses all commands or only writes on this port, for a number of milliseconds",
		},
		{
			Name: "unpause", Arity: 2, Flags: command.SpecLoading | command.SpecStale | command.SpecAdmin,
			Group: command.GroupConnection, Since: "6.2.0", Complexity: "O(N) for N clients that wait",
			Summary: "Ends CLIENT PAUSE",
		},
		{
			Name: "unblock", Arity: -3, Flags: command.SpecLoading | command.SpecStale | command.SpecAdmin,
			Group: command.GroupConnection, Syntax: "client-id [TIMEOUT | ERROR]", Since: "5.0.0", Complexity: "O(1)",
			Summary: "Unblocks a blocked client with a timeout or an error",
		},
		{
			Name: "reply", Arity: 3, Flags: command.SpecLoading | command.SpecStale, Group: command.GroupConnection,
			Syntax: "<ON | OFF | SKIP>", Since: "3.2.0", Complexity: "O(1)",
			Summary: "Chooses whether commands are answered: all, none, or all but the next",
		},
		{
			Name: "no-evict", Arity: 3, Flags: command.SpecLoading | command.SpecStale | command.SpecAdmin,
			Group: command.GroupConnection, Syntax: "<ON | OFF>", Since: "7.0.0", Complexity: "O(1)",
			Summary: "Has no effect; no connection is ever closed to save memory",
		},
		{
			Name: "no-touch", Arity: 3, Flags: command.SpecLoading | command.SpecStale, Group: command.GroupConnection,
			Syntax: "<ON | OFF>", Since: "7.2.0", Complexity: "O(1)",
			Summary: "Sets whether commands but TOUCH leave a key's idle time and frequency as they are, by which " +
				"databases with a limit evict",
		},
		{
			Name: "getredir", Arity: 2, Flags: command.SpecLoading | command.SpecStale, Group: command.GroupConnection,
			Since: "6.0.0", Complexity: "O(1)",
			Summary: "Returns which client gets the messages of CLIENT TRACKING: 0 means this one, -1 that it is off",
		},
		{
			Name: "trackinginfo", Arity: 2, Flags: command.SpecLoading | command.SpecStale,
			Group: command.GroupConnection, Since: "6.2.0", Complexity: "O(1)",
			Summary: "Returns the options of CLIENT TRACKING",
		},
		{
			Name: "tracking", Arity: -3, Flags: command.SpecLoading | command.SpecStale, Group: command.GroupConnection,
			Syntax: "<ON | OFF> [REDIRECT client-id] [PREFIX prefix [PREFIX prefix ...]] [BCAST] [OPTIN] [OPTOUT] " +
				"[NOLOOP]",
			Since: "6.0.0", Complexity: "O(1)",
			Summary: "Controls invalidation messages for client-side caching",
		},
		{
			Name: "caching", Arity: 3, Flags: command.SpecLoading | command.SpecStale, Group: command.GroupConnection,
			Syntax: "<YES | NO>", Since: "6.0.0", Complexity: "O(1)",
			Summary: "Says whether the keys of the next command are tracked, with OPTIN or OPTOUT",
		},
	}
}
