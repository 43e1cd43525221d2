package catalog

import (
	"slices"

	"github.com/katakv/katakv/internal/store/command"
)

const connectionFlags = command.SpecLoading | command.SpecStale | command.SpecFast

// The commands that concern one connection.
var _ = serverCommands.Add(&command.Spec{
	Name: "ping", Arity: -1, Flags: connectionFlags, Group: command.GroupConnection,
	Syntax: "[message]", Since: "1.0.0", Complexity: "O(1)", Summary: "Returns PONG or the message",
}, &command.Spec{
	Name: "echo", Arity: 2, Flags: connectionFlags, Group: command.GroupConnection,
	Syntax: "message", Since: "1.0.0", Complexity: "O(1)", Summary: "Returns the message",
}, &command.Spec{
	Name: "hello", Arity: -1, Flags: connectionFlags | command.SpecNoAuth, Group: command.GroupConnection,
	Syntax: "[protover [AUTH username password] [SETNAME clientname]]", Since: "6.0.0", Complexity: "O(1)",
	Summary: "Chooses the protocol version and describes the server",
}, &command.Spec{
	Name: "auth", Arity: -2, Flags: connectionFlags | command.SpecNoAuth, Group: command.GroupConnection,
	Syntax: "[username] password", Since: "1.0.0", Complexity: "O(1)",
	Summary: "Authenticates the connection; without a username, as the default user",
}, &command.Spec{
	Name: "select", Arity: 2, Flags: connectionFlags, Group: command.GroupConnection,
	Syntax: "index", Since: "1.0.0", Complexity: "O(1)",
	Summary: "Chooses the database, 0 to 15; the cluster port has 0 only",
}, &command.Spec{
	Name: "quit", Arity: -1, Flags: connectionFlags | command.SpecNoAuth, Group: command.GroupConnection,
	Since: "1.0.0", Complexity: "O(1)", Summary: "Closes the connection after the replies before it",
}, &command.Spec{
	Name: "reset", Arity: 1, Flags: connectionFlags | command.SpecNoAuth, Group: command.GroupConnection,
	Since: "6.2.0", Complexity: "O(1)", Summary: "Gives the connection the state of a new one",
}, &command.Spec{
	Name: "client", Arity: -2, Flags: command.SpecLoading | command.SpecStale, Group: command.GroupConnection,
	Syntax: "subcommand [argument ...]", Since: "2.4.0", Complexity: "depends on the subcommand",
	Summary: "Groups the commands for connections", Subcommands: slices.Concat(clientSpecs(),
		clientControlSpecs()),
})
