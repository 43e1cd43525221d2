package kata

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

var _ = Commands.Add(&command.Spec{
	Name: "kata|once", Syntax: "request-id command [argument ...]", Arity: -4, FirstKey: onceFirstKey,
	LastKey: onceFirstKey, Step: 1, CommandAt: onceCommandAt, Flags: command.SpecWrite | command.SpecDenyOOM,
	Since: sinceRedis, Complexity: "that of the command", ParseInner: parseOnce,
	Summary: "Executes a writing command, or a transaction with EXEC, once, however often it is sent with the same " +
		"request id",
})

// parseOnce reads KATA ONCE id command [argument ...].
func parseOnce(args [][]byte) (command.Operation, *katakv.Error) {
	spec, err := command.Resolve(args[onceCommandAt:])
	if err != nil {
		return command.Operation{}, err
	}
	if !mayFollowPrefix(spec) {
		return command.Operation{}, prefixRefusal("KATA ONCE takes a command on keys", spec, args[onceCommandAt])
	}
	op, err := spec.Operation(args[onceCommandAt:])
	if err != nil {
		return command.Operation{}, err
	}
	once, err := command.NewOnce(args[onceCommandAt-1])
	if err == nil && op.TakesRequestID() {
		op.Once = once
	}
	return op, err
}
