package internode

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// MaxTicketClients is how many of its blocked clients a node lists in a [command.Ticket]. More would lengthen every
// renewal, and only speed up the delivery of large bursts.
const MaxTicketClients = 64

// The arguments of "awaitturn" are: key, type, node, number of the ticket, and the arrival of each client.
const firstArrival = 5

var _ = Commands.AddInternal(&command.Spec{
	Name: "awaitturn", Arity: -firstArrival, Flags: command.SpecReadOnly, FirstKey: 1, LastKey: 1, Step: 1,
	// The leader replaces the number of elements by that of the clients whose turn it is.
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		of, _ := syntax.ParseInt(args[2])
		info := tx.Find(args[1])
		if info.Type != command.Type(of) {
			return command.Reply{}
		}
		return command.IntReply(int64(info.Size))
	},
	Options: func(args [][]byte) *katakv.Error {
		if parseTurnWait(args) == nil {
			return syntax.ErrSyntax
		}
		return nil
	},
	Wait: parseTurnWait,
}, &command.Spec{
	Name: "countelements", Arity: 3, Flags: command.SpecReadOnly, FirstKey: 1, LastKey: 1, Step: 1,
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		of, _ := syntax.ParseInt(args[2])
		info := tx.Find(args[1])
		if info.Found() && info.Type != command.Type(of) {
			return command.ErrorReply(command.ErrWrongType)
		}
		return command.IntReply(int64(info.Size))
	},
})

// CountElements returns an operation like LLEN or ZCARD for a blocking pop. An absent key causes no keymiss event.
func CountElements(key []byte, of command.Type) command.Operation {
	return command.New("countelements", key, syntax.Number(uint64(of)))
}

// parseTurnWait decodes the arguments of [AwaitTurn]. It returns nil if they are invalid.
func parseTurnWait(args [][]byte) *command.Wait {
	if len(args) > firstArrival+MaxTicketClients {
		return nil
	}
	numbers := make([]int64, len(args)-2)
	for i, arg := range args[2:] {
		n, ok := syntax.ParseInt(arg)
		if !ok || n < 0 {
			return nil
		}
		numbers[i] = n
	}
	ticket := &command.Ticket{Node: katakv.NodeID(numbers[1]), Number: numbers[2], Arrivals: numbers[3:]}
	if !command.IsCollection(numbers[0]) || !slices.IsSorted(ticket.Arrivals) {
		return nil
	}
	return &command.Wait{Type: command.Type(numbers[0]), Keys: 1, Ticket: ticket}
}

// AwaitTurn returns the operation that blocks until a list or sorted set has elements for the clients of a ticket, and
// pops nothing. Its reply is how many of the node's clients may pop now, which may be more than the ticket lists. They
// keep their places until the node's next ticket for the key. A ticket without clients gives up those places, and gets
// zero at once.
func AwaitTurn(key []byte, of command.Type, ticket *command.Ticket) command.Operation {
	args := [][]byte{key, syntax.Number(uint64(of)), syntax.Number(ticket.Node), syntax.Number(uint64(ticket.Number))}
	for _, arrival := range ticket.Arrivals {
		args = append(args, syntax.Number(uint64(arrival)))
	}
	return command.New("awaitturn", args...)
}
