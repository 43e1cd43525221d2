package kata

import (
	"bytes"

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

// parseEach parses KATA EACH command [argument ...], and returns the inner command's operation with PerShard set: each
// shard executes its fragment independently, which is faster but not atomic. Only commands whose replies can be joined
// from fragments are allowed.
func parseEach(args [][]byte) (command.Operation, *katakv.Error) {
	spec, err := command.Resolve(args[eachCommandAt:])
	if err != nil {
		return command.Operation{}, err
	}
	if spec.Join == command.JoinNone {
		return command.Operation{}, syntax.Invalidf(
			"KATA EACH takes MSET, DEL, UNLINK, MGET, EXISTS or TOUCH, not '%s'", syntax.Printable(args[eachCommandAt]))
	}
	op, err := spec.Operation(args[eachCommandAt:])
	op.PerShard = true
	return op, err
}

// mayFollowPrefix reports whether a command may be the inner command of a prefix such as KATA ONCE. That holds for a
// plain command on keys, and for KATA EACH.
func mayFollowPrefix(s *command.Spec) bool {
	return s.RunsOnShards() && s.HasKeys() && (s.CommandAt == 0 || s.FullName() == "kata|each")
}

// prefixRefusal returns the error for an inner command that a prefix such as KATA ONCE does not accept. rule says which
// commands it accepts, and name is the first word of the inner command as it was sent. If the inner command is a prefix
// too, the error gives the required order.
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

const (
	// inCommandAt is the position of the inner command, after KATA, IN and the database.
	inCommandAt = 3
	// inFirstKey is the position of the first key, unless the inner command is another KATA command.
	inFirstKey = inCommandAt + 1
)

// ParseIn parses KATA IN database command [argument ...], which runs one command in a database without SELECT. It
// returns the database and the inner command, whose arguments alias args. It accepts commands that shards execute,
// searches and KATA RANGE, but neither FUNCTION, which has a database of its own, nor another KATA IN.
func ParseIn(args [][]byte) (database uint8, spec *command.Spec, rest [][]byte, err *katakv.Error) {
	n, ok := syntax.ParseInt(args[inCommandAt-1])
	if !ok || !command.DatabaseExists(n) {
		return 0, nil, args, command.ErrNoDatabase
	}
	rest = args[inCommandAt:]
	if spec, err = command.Resolve(rest); err != nil {
		return 0, nil, rest, err
	}
	usesDatabase := spec.RunsOnShards() || spec.Group == command.GroupSearch || spec.Target == command.TargetDatabase
	if !usesDatabase || spec.Target == command.TargetFunctions || spec.CommandAt == inCommandAt && spec.Name == "in" {
		return 0, nil, rest,
			syntax.Invalidf("KATA IN takes a command on keys or on a whole database, not '%s'",
				syntax.Printable(rest[0]))
	}
	return uint8(n), spec, rest, nil
}

var _ = Commands.Add(&command.Spec{
	Name: "kata|in", Syntax: "database command [argument ...]", Arity: -4, FirstKey: inFirstKey, LastKey: inFirstKey,
	Step: 1, CommandAt: inCommandAt, Flags: command.SpecWrite | command.SpecDenyOOM,
	Since: sinceRedis, Complexity: "that of the command", ParseInner: parseIn,
	Summary: "Executes one command in a database, 0 to 15, on either port; one on a whole database is about all of it",
})

// parseIn parses KATA IN and returns the operation of the inner command, in the given database.
func parseIn(args [][]byte) (command.Operation, *katakv.Error) {
	database, spec, rest, err := ParseIn(args)
	if err != nil {
		return command.Operation{}, err
	}
	op, err := spec.Operation(rest)
	op.DB = database
	return op, err
}

var _ = Commands.Add(&command.Spec{
	Name: "kata|journey", Syntax: "command [argument ...]", Arity: -3, FirstKey: journeyFirstKey,
	LastKey: journeyFirstKey, Step: 1, CommandAt: journeyCommandAt, Flags: command.SpecWrite | command.SpecDenyOOM,
	Since: sinceRedis, Complexity: "that of the command", ParseInner: parseJourney,
	Summary: "Executes a command on keys, or EXEC, and returns a request trace",
})

// parseJourney parses KATA JOURNEY command [argument ...] and returns the operation of the inner command, which may be
// KATA ONCE. The request trace that the prefix asks for is not part of the operation.
func parseJourney(args [][]byte) (command.Operation, *katakv.Error) {
	return parseCommandOrOnce(args[journeyCommandAt:], "KATA JOURNEY takes a command on keys, or KATA ONCE with one")
}

// parseCommandOrOnce returns the operation of the command after a prefix: a command on keys, or KATA ONCE with one.
// rule begins the error for any other command.
func parseCommandOrOnce(args [][]byte, rule string) (command.Operation, *katakv.Error) {
	spec, err := command.Resolve(args)
	if err != nil {
		return command.Operation{}, err
	}
	if !mayFollowPrefix(spec) && spec.FullName() != "kata|once" {
		return command.Operation{}, prefixRefusal(rule, spec, args[0])
	}
	return spec.Operation(args)
}

var _ = Commands.Add(&command.Spec{
	Name: "kata|once", Syntax: "request-id command [argument ...]", Arity: -4, FirstKey: onceFirstKey,
	LastKey: onceFirstKey, Step: 1, CommandAt: onceCommandAt, Flags: command.SpecWrite | command.SpecDenyOOM,
	Since: sinceRedis, Complexity: "that of the command", ParseInner: parseOnce,
	Summary: "Executes a writing command, or a transaction with EXEC, once, however often it is sent with the same " +
		"request id",
})

// parseOnce parses KATA ONCE id command [argument ...], and returns the inner command's operation with the request id,
// which makes retries idempotent. A command that changes no key is safe to repeat, so its id is checked but not
// attached.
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
	idempotent, err := command.NewIdempotent(args[onceCommandAt-1])
	if err == nil && op.TakesRequestID() {
		op.Idempotent = idempotent
	}
	return op, err
}

// withDefault is the argument that keeps the consistency chosen for the connection.
const withDefault = "default"

// With holds the options that KATA WITH sets for one command: the consistency of reads, and the session of the caller.
// They apply to that command only, so that several callers may share a connection.
type With struct {
	// Read is the consistency, unless Default is set.
	Read    katakv.Consistency
	Default bool
	// Token is a session token, or empty. It aliases the arguments and was not checked yet.
	Token []byte
}

// ParseWith parses the read consistency and the session token that KATA WITH sets for one command. "default" keeps the
// connection's consistency. args is the whole command, with the right number of arguments.
func ParseWith(args [][]byte) (With, *katakv.Error) {
	w := With{Token: args[withCommandAt-1]}
	words := args[withCommandAt-2]
	if syntax.EqualFold(bytes.TrimSpace(words), withDefault) {
		w.Default = true
		return w, nil
	}
	read, err := katakv.ParseConsistency(syntax.Printable(words))
	if err != nil {
		return With{}, syntax.Invalidf("KATA WITH: %v", err)
	}
	w.Read = read
	return w, nil
}

var _ = Commands.Add(&command.Spec{
	Name: "kata|with", Syntax: "consistency token command [argument ...]", Arity: -6, FirstKey: withFirstKey,
	LastKey: withFirstKey, Step: 1, CommandAt: withCommandAt,
	Flags: command.SpecWrite | command.SpecDenyOOM, Since: sinceRedis,
	Complexity: "that of the command", ParseInner: parseWith,
	Summary: "Executes one command with a consistency level and an optional session token, and reports how it was " +
		"served",
})

// parseWith parses KATA WITH consistency token command [argument ...] and returns the operation of the inner command,
// which may be KATA ONCE. Consistency and token are not part of the operation: see [ParseWith].
func parseWith(args [][]byte) (command.Operation, *katakv.Error) {
	return parseCommandOrOnce(args[withCommandAt:], "KATA WITH takes a command on keys")
}

const (
	// onceCommandAt is how many arguments stand before the command: KATA, ONCE and the request id.
	onceCommandAt = 3
	// onceFirstKey is where the first key stands, in all commands on keys.
	onceFirstKey = onceCommandAt + 1
	// journeyCommandAt is how many arguments stand before the command: KATA and JOURNEY.
	journeyCommandAt = 2
	// journeyFirstKey is where the first key stands, unless KATA ONCE is between.
	journeyFirstKey = journeyCommandAt + 1
	// withCommandAt is how many arguments stand before the command: KATA, WITH, the consistency and the token.
	withCommandAt = 4
	// withFirstKey is where the first key stands, unless KATA ONCE is between.
	withFirstKey = withCommandAt + 1
	// sinceRedis fills a field of Redis's documentation: no Redis has these commands.
	sinceRedis = "0.0.0"
)
