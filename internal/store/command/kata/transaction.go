package kata

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/syntax"
)

// transactionFirstKey is the position of the key that decides the slot of a transaction.
const transactionFirstKey = 2

var _ = Commands.Add(&command.Spec{
	Name:   "kata|transaction",
	Syntax: "key numwatched [key <revision | ABSENT> ...] [numargs command [argument ...] ...]", Arity: -4,
	FirstKey: transactionFirstKey, LastKey: transactionFirstKey, Step: 1,
	Flags: command.SpecWrite | command.SpecDenyOOM, Since: sinceRedis, Complexity: "that of the commands",
	ParseInner: parseWholeTransaction,
	Summary: "Does what KATA WATCH, MULTI and EXEC do, as one command, on keys of any slots; the first key is any of " +
		"the others",
})

// parseWholeTransaction parses KATA TRANSACTION, which does the work of WATCH, MULTI and EXEC in one command. After a
// key for routing come the watched keys with their expected revisions, then the commands, each after its number of
// arguments. It does not check that all keys are in one slot, because that depends on the database; see [txn.Of].
func parseWholeTransaction(args [][]byte) (command.Operation, *katakv.Error) {
	watched, rest, ok := syntax.TakeNumber(args[transactionFirstKey+1:])
	if !ok || watched > len(rest)/2 {
		return command.Operation{}, syntax.Invalidf("KATA TRANSACTION: the number of watched keys is wrong")
	}
	t := txn.Transaction{Watched: make([]txn.Watched, watched)}
	for i := range t.Watched {
		revision, err := txn.ParseWatchRevision(rest[1])
		if err != nil {
			return command.Operation{}, err
		}
		t.Watched[i], rest = txn.Watched{Key: rest[0], Revision: revision}, rest[2:]
	}
	for len(rest) > 0 {
		var n int
		if n, rest, ok = syntax.TakeNumber(rest); !ok || n == 0 || n > len(rest) {
			return command.Operation{},
				syntax.Invalidf("KATA TRANSACTION: the number of arguments of command %d is wrong",
					len(t.Commands)+1)
		}
		spec, err := command.Resolve(rest[:n])
		if err != nil {
			return command.Operation{}, err
		}
		if !spec.AllowedInTransaction() {
			return command.Operation{},
				syntax.Invalidf("KATA TRANSACTION takes commands that one shard executes, not '%s'",
					syntax.Printable(rest[0]))
		}
		t.Commands, rest = append(t.Commands, command.Operation{Spec: spec, Args: rest[:n:n]}), rest[n:]
	}
	op, _ := t.Operation()
	return op, nil
}
