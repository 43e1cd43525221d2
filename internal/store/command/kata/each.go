package kata

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// eachCommandAt is the position of the inner command, after KATA and EACH.
const eachCommandAt = 2

var _ = Commands.Add(&command.Spec{
	Name: "kata|each", Syntax: "<MSET | DEL | UNLINK | MGET | EXISTS | TOUCH> argument [argument ...]", Arity: -4,
	FirstKey: eachCommandAt + 1, LastKey: eachCommandAt + 1, Step: 1, CommandAt: eachCommandAt,
	Flags: command.SpecWrite | command.SpecDenyOOM, Since: sinceRedis, Complexity: "that of the command",
	ParseInner: parseEach,
	Summary:    "Lets each shard execute a command for its own keys: that is faster, but not atomic",
})

func parseEach(args [][]byte) (command.Operation, *katakv.Error) {
	spec, err := command.Resolve(args[eachCommandAt:])
	if err != nil {
		return command.Operation{}, err
	}
	if spec.Join == command.JoinNone {
		return command.Operation{}, katakv.Errorf(katakv.CodeInvalid,
			"KATA EACH takes MSET, DEL, UNLINK, MGET, EXISTS or TOUCH, not '%s'", syntax.Printable(args[eachCommandAt]))
	}
	op, err := spec.Operation(args[eachCommandAt:])
	op.PerShard = true
	return op, err
}

// mayFollowPrefix reports whether KATA ONCE and the other prefixes may stand before a command. They may before a plain
// command on keys, and before KATA EACH.
func mayFollowPrefix(s *command.Spec) bool {
	return s.RunsOnShards() && s.HasKeys() && (s.CommandAt == 0 || s.FullName() == "kata|each")
}

// prefixRefusal returns the error for a command that may not follow a prefix. rule says what may, and name is the first
// word of the command as it was sent.
func prefixRefusal(rule string, inner *command.Spec, name []byte) *katakv.Error {
	switch {
	case inner.CommandAt > 0:
		return syntax.Invalidf("%s, not '%s': the order of prefixes is IN, WITH or JOURNEY, ONCE, EACH", rule,
			syntax.Printable(name))
	case inner.HasKeys():
		return syntax.Invalidf("%s, not '%s': send this command without a prefix", rule, syntax.Printable(name))
	}
	return syntax.Invalidf("%s, not '%s'", rule, syntax.Printable(name))
}
