package command

import "slices"

const connectionFlags = SpecLoading | SpecStale | SpecFast

// connectionSpecs are the commands that concern one connection.
func connectionSpecs() []*Spec {
	return []*Spec{
		{
			Name: "ping", Arity: -1, Flags: connectionFlags, Group: GroupConnection,
			Syntax: "[message]", Since: "1.0.0", Complexity: "O(1)", Summary: "Returns PONG or the message",
		},
		{
			Name: "echo", Arity: 2, Flags: connectionFlags, Group: GroupConnection,
			Syntax: "message", Since: "1.0.0", Complexity: "O(1)", Summary: "Returns the message",
		},
		{
			Name: "hello", Arity: -1, Flags: connectionFlags | SpecNoAuth, Group: GroupConnection,
			Syntax: "[protover [AUTH username password] [SETNAME clientname]]", Since: "6.0.0", Complexity: "O(1)",
			Summary: "Chooses the protocol version and describes the server",
		},
		{
			Name: "auth", Arity: -2, Flags: connectionFlags | SpecNoAuth, Group: GroupConnection,
			Syntax: "[username] password", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Authenticates the connection; without a username, as the default user",
		},
		{
			Name: "select", Arity: 2, Flags: connectionFlags, Group: GroupConnection,
			Syntax: "index", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Chooses the database, 0 to 15; the cluster port has 0 only",
		},
		{
			Name: "quit", Arity: -1, Flags: connectionFlags | SpecNoAuth, Group: GroupConnection,
			Since: "1.0.0", Complexity: "O(1)", Summary: "Closes the connection after the replies before it",
		},
		{
			Name: "reset", Arity: 1, Flags: connectionFlags | SpecNoAuth, Group: GroupConnection,
			Since: "6.2.0", Complexity: "O(1)", Summary: "Gives the connection the state of a new one",
		},
		{
			Name: "client", Arity: -2, Flags: SpecLoading | SpecStale, Group: GroupConnection,
			Syntax: "subcommand [argument ...]", Since: "2.4.0", Complexity: "depends on the subcommand",
			Summary: "Groups the commands for connections", Subcommands: slices.Concat(clientSpecs(),
				clientControlSpecs()),
		},
	}
}
