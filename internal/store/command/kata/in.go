package kata

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	// inCommandAt is the position of the inner command, after KATA, IN and the database.
	inCommandAt = 3
	// inFirstKey is the position of the first key, unless the inner command is another KATA command.
	inFirstKey = inCommandAt + 1
)

// ParseIn parses KATA IN database command [argument ...]. It returns the database and the inner command, whose
// arguments alias args.
func ParseIn(args [][]byte) (database uint8, spec *command.Spec, rest [][]byte, err *katakv.Error) {
	n, ok := syntax.ParseInt(args[inCommandAt-1])
	if !ok || !command.DatabaseExists(n) {
		return 0, nil, args, command.ErrNoDatabase
	}
	rest = args[inCommandAt:]
	if spec, err = command.Resolve(rest); err != nil {
		return 0, nil, rest, err
	}
	if !spec.RunsOnShards() || spec.Target == command.TargetFunctions ||
		spec.CommandAt == inCommandAt && spec.Name == "in" {
		return 0, nil, rest,
			katakv.Errorf(katakv.CodeInvalid, "KATA IN takes a command on keys or on a whole database, not '%s'",
				syntax.Printable(rest[0]))
	}
	return uint8(n), spec, rest, nil
}

var _ = Commands.Add(&command.Spec{
	Name: "kata|in", Syntax: "database command [argument ...]", Arity: -4, FirstKey: inFirstKey, LastKey: inFirstKey,
	Step: 1, CommandAt: inCommandAt, Flags: command.SpecWrite | command.SpecDenyOOM, Since: sinceRedis,
	Complexity: "that of the command", ParseInner: parseIn,
	Summary: "Executes one command in a database, 0 to 15, on either port; one on a whole database is about all of it",
})

func parseIn(args [][]byte) (command.Operation, *katakv.Error) {
	database, spec, rest, err := ParseIn(args)
	if err != nil {
		return command.Operation{}, err
	}
	op, err := spec.Operation(rest)
	op.DB = database
	return op, err
}
