package kata

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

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

// ParseWith parses the consistency and token of KATA WITH. args is the whole command, with the right number of
// arguments.
func ParseWith(args [][]byte) (With, *katakv.Error) {
	w := With{Token: args[withCommandAt-1]}
	words := args[withCommandAt-2]
	if syntax.EqualFold(bytes.TrimSpace(words), withDefault) {
		w.Default = true
		return w, nil
	}
	read, err := katakv.ParseConsistency(syntax.Printable(words))
	if err != nil {
		return With{}, katakv.Errorf(katakv.CodeInvalid, "KATA WITH: %v", err)
	}
	w.Read = read
	return w, nil
}

var _ = Commands.Add(&command.Spec{
	Name: "kata|with", Syntax: "consistency token command [argument ...]", Arity: -6, FirstKey: withFirstKey,
	LastKey: withFirstKey, Step: 1, CommandAt: withCommandAt, Flags: command.SpecWrite | command.SpecDenyOOM,
	Since: sinceRedis, Complexity: "that of the command", ParseInner: parseWith,
	Summary: "Executes one command with a consistency level and an optional session token, and reports how it was " +
		"served",
})

// parseWith parses KATA WITH consistency token command [argument ...] and returns the operation of the inner command.
func parseWith(args [][]byte) (command.Operation, *katakv.Error) {
	spec, err := command.Resolve(args[withCommandAt:])
	if err != nil {
		return command.Operation{}, err
	}
	if !mayFollowPrefix(spec) && spec.FullName() != "kata|once" {
		return command.Operation{}, prefixRefusal("KATA WITH takes a command on keys", spec, args[withCommandAt])
	}
	return spec.Operation(args[withCommandAt:])
}
