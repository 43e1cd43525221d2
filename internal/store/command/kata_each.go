package command

import "github.com/katakv/katakv"

// eachCommandAt is the position of the inner command, after KATA and EACH.
const eachCommandAt = 2

var _ = register(&Spec{
	Name: "kata|each", Syntax: "<MSET | DEL | UNLINK | MGET | EXISTS | TOUCH> argument [argument ...]", Arity: -4,
	FirstKey: eachCommandAt + 1, LastKey: eachCommandAt + 1, Step: 1, CommandAt: eachCommandAt,
	Flags: SpecWrite | SpecDenyOOM, Group: GroupKata, Since: sinceRedis, Complexity: "that of the command",
	parseInner: parseEach,
	Summary:    "Lets each shard execute a command for its own keys: that is faster, but not atomic",
})

func parseEach(args [][]byte) (Operation, *katakv.Error) {
	spec, err := Resolve(args[eachCommandAt:])
	if err != nil {
		return Operation{}, err
	}
	if spec.Join == JoinNone {
		return Operation{}, katakv.Errorf(katakv.CodeInvalid,
			"KATA EACH takes MSET, DEL, UNLINK, MGET, EXISTS or TOUCH, not '%s'", printable(args[eachCommandAt]))
	}
	op, err := spec.Operation(args[eachCommandAt:])
	op.PerShard = true
	return op, err
}

// mayFollowPrefix reports whether KATA ONCE and the other prefixes may stand before a command. They may before a plain
// command on keys, and before KATA EACH.
func (s *Spec) mayFollowPrefix() bool {
	return s.RunsOnShards() && s.HasKeys() && (s.CommandAt == 0 || s.FullName() == "kata|each")
}

// prefixRefusal returns the error for a command that may not follow a prefix. rule says what may, and name is the first
// word of the command as it was sent.
func prefixRefusal(rule string, inner *Spec, name []byte) *katakv.Error {
	switch {
	case inner.CommandAt > 0:
		return invalidf("%s, not '%s': the order of prefixes is IN, WITH or JOURNEY, ONCE, EACH", rule, printable(name))
	case inner.HasKeys():
		return invalidf("%s, not '%s': send this command without a prefix", rule, printable(name))
	}
	return invalidf("%s, not '%s'", rule, printable(name))
}
