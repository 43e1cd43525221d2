package command

import "github.com/katakv/katakv"

var _ = register(&Spec{
	Name: "kata|journey", Syntax: "command [argument ...]", Arity: -3, FirstKey: journeyFirstKey,
	LastKey: journeyFirstKey, Step: 1, CommandAt: journeyCommandAt, Flags: SpecWrite | SpecDenyOOM, Group: GroupKata,
	Since: sinceRedis, Complexity: "that of the command", parseInner: parseJourney,
	Summary: "Executes a command on keys, or EXEC, and returns a request trace",
})

// parseJourney parses KATA JOURNEY command [argument ...] and returns the operation of the inner command, which may be
// KATA ONCE.
func parseJourney(args [][]byte) (Operation, *katakv.Error) {
	args = args[journeyCommandAt:]
	spec, err := Resolve(args)
	if err != nil {
		return Operation{}, err
	}
	if !spec.mayFollowPrefix() && spec.FullName() != "kata|once" {
		return Operation{}, prefixRefusal("KATA JOURNEY takes a command on keys, or KATA ONCE with one", spec, args[0])
	}
	return spec.Operation(args)
}
