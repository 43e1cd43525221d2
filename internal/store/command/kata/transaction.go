package kata

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/rollback"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/syntax"
)

// transactionFirstKey is the position of the key that decides the slot of a transaction.
const transactionFirstKey = 2

var _ = Commands.Add(&command.Spec{
	Name:   "kata|transaction",
	Syntax: "key [ROLLBACK] numconditions [key condition ...] [numargs command [argument ...] ...]", Arity: -4,
	FirstKey: transactionFirstKey, LastKey: transactionFirstKey, Step: 1,
	Flags: command.SpecWrite | command.SpecDenyOOM, Since: sinceRedis, Complexity: "that of the commands",
	ParseInner: parseWholeTransaction,
	Summary: "Does what KATA WATCH, MULTI and EXEC do, as one command, on keys of any slots; the first key is any of " +
		"the others; with ROLLBACK, a failed command undoes all",
})

// parseWholeTransaction parses KATA TRANSACTION, which does the work of WATCH, MULTI and EXEC in one command. After a
// key for routing come the watched keys with their conditions, then the commands, each after its number of arguments.
// It does not check that all keys are in one slot, because that depends on the database; see [txn.Of].
func parseWholeTransaction(args [][]byte) (command.Operation, *katakv.Error) {
	rest, rollsBack := txn.CutRollback(args[transactionFirstKey+1:])
	watched, rest, ok := syntax.TakeNumber(rest)
	if !ok || watched > len(rest)/2 {
		return command.Operation{}, syntax.Invalidf("KATA TRANSACTION: the number of watched keys is wrong")
	}
	t := txn.Transaction{Watched: make([]txn.Watched, watched), RollsBack: rollsBack}
	for i := range t.Watched {
		w, err := parseWatched(rest[0], rest[1], rollsBack)
		if err != nil {
			return command.Operation{}, err
		}
		t.Watched[i], rest = w, rest[2:]
	}
	for len(rest) > 0 {
		var n int
		if n, rest, ok = syntax.TakeNumber(rest); !ok || n == 0 || n > len(rest) {
			return command.Operation{},
				syntax.Invalidf("KATA TRANSACTION: the number of arguments of command %d is wrong",
					len(t.Commands)+1)
		}
		op, err := parseQueued(rest[:n:n])
		if rollsBack && err == nil {
			err = op.CheckOptions()
		}
		if rollsBack && err != nil {
			err = rollback.Reason{Operation: len(t.Commands) + 1, Cause: err}.Err()
		}
		if err != nil {
			return command.Operation{}, err
		}
		t.Commands, rest = append(t.Commands, op), rest[n:]
	}
	op, _ := t.Operation()
	return op, nil
}

// parseWatched parses the condition on a key of KATA TRANSACTION: a revision, ABSENT, or a [txn.Predicate].
func parseWatched(key, condition []byte, rollsBack bool) (w txn.Watched, err *katakv.Error) {
	w.Key = key
	w.Predicate, err = txn.ParsePredicate(condition)
	switch {
	case err != nil:
	case w.Predicate == "":
		w.Revision, err = txn.ParseWatchRevision(condition)
	case !rollsBack:
		err = syntax.Invalidf("KATA TRANSACTION: a condition other than a revision or ABSENT needs ROLLBACK")
	}
	return w, err
}

// parseQueued resolves one command of KATA TRANSACTION, without checking its options.
func parseQueued(args [][]byte) (command.Operation, *katakv.Error) {
	spec, err := command.Resolve(args)
	if err != nil {
		return command.Operation{}, err
	}
	if !spec.AllowedInTransaction() {
		return command.Operation{},
			syntax.Invalidf("KATA TRANSACTION takes commands that one shard executes, not '%s'",
				syntax.Printable(args[0]))
	}
	return command.Operation{Spec: spec, Args: args}, nil
}
