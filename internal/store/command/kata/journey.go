package kata

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

var _ = Commands.Add(&command.Spec{
	Name: "kata|journey", Syntax: "command [argument ...]", Arity: -3, FirstKey: journeyFirstKey,
	LastKey: journeyFirstKey, Step: 1, CommandAt: journeyCommandAt, Flags: command.SpecWrite | command.SpecDenyOOM,
	Since: sinceRedis, Complexity: "that of the command", ParseInner: parseJourney,
	Summary: "Executes a command on keys, or EXEC, and returns a request trace",
})

// parseJourney parses KATA JOURNEY command [argument ...] and returns the operation of the inner command, which may be
// KATA ONCE.
func parseJourney(args [][]byte) (command.Operation, *katakv.Error) {
	args = args[journeyCommandAt:]
	spec, err := command.Resolve(args)
	if err != nil {
		return command.Operation{}, err
	}
	if !mayFollowPrefix(spec) && spec.FullName() != "kata|once" {
		return command.Operation{}, prefixRefusal("KATA JOURNEY takes a command on keys, or KATA ONCE with one", spec,
			args[0])
	}
	return spec.Operation(args)
}
