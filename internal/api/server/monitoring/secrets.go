package monitoring

import (
	"slices"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// redacted replaces passwords.
var redacted = []byte("(redacted)")

// RedactArgs returns the arguments of a command with passwords replaced by "(redacted)", for the command logs and
// MONITOR. It never modifies args, and copies the slice only if there is something to replace.
func RedactArgs(args [][]byte) [][]byte {
	from, to := secretsIn(args)
	if from >= to {
		return args
	}
	shown := slices.Clone(args)
	for i := from; i < to; i++ {
		shown[i] = redacted
	}
	return shown
}

// secretsIn returns the range args[from:to] of a command that may contain passwords, and must be redacted in the
// command logs and MONITOR. The range is empty if there are none. When in doubt, as for a malformed command or any ACL
// or CONFIG SET arguments, it covers too much rather than too little.
func secretsIn(args [][]byte) (from, to int) {
	spec, _ := command.Lookup(args[0])
	if spec == nil {
		return 0, 0
	}
	switch {
	case spec.Name == "kata" && len(args) > 1:
		return secretsAfterPrefix(spec, args)
	case spec.Name == "migrate" && spec.CheckArity(args) == nil:
		m, err := keyspace.ParseMigration(args)
		// The arity is negative, and its absolute value is the position of the first option.
		if err != nil { // any option may be a password
			return -spec.Arity, len(args)
		}
		return m.SecretsFrom, m.SecretsTo
	case spec.Name == "auth", spec.Name == "migrate":
		return 1, len(args)
	case spec.Name == "hello":
		return secretsInHello(args)
	case len(args) > 2 && (spec.Name == "acl" || spec.Name == "config" && control.EqualFold(args[1], "set")):
		return 2, len(args)
	}
	return 0, 0
}

// secretsAfterPrefix returns the range of arguments that may contain passwords, for a KATA subcommand that wraps
// another command, such as KATA JOURNEY. It skips all wrappers, which may be nested, and applies secretsIn to the inner
// command. The range is relative to args, and empty if there is no inner command.
func secretsAfterPrefix(kata *command.Spec, args [][]byte) (from, to int) {
	at := 0
	for at+1 < len(args) && control.EqualFold(args[at], kata.Name) {
		prefix, found := kata.Subcommand(args[at+1])
		if !found || prefix.CommandAt == 0 || at+prefix.CommandAt >= len(args) {
			return 0, 0
		}
		at += prefix.CommandAt
	}
	from, to = secretsIn(args[at:])
	return at + from, at + to
}

// secretsInHello returns the range args[from:to] to redact in HELLO version AUTH user password SETNAME name: the user
// and the password. If the options are in another order or malformed, the range covers all of them.
func secretsInHello(args [][]byte) (from, to int) {
	from, to = 2, len(args)
	// A final SETNAME name stays visible, alone (4 arguments) or after a complete AUTH (7). Directly after AUTH, the
	// word "setname" would be a user name, followed by a password.
	if (to == 4 || to == 7) && control.EqualFold(args[to-2], "setname") && !control.EqualFold(args[to-3], "auth") {
		to -= 2
	}
	if from < to && control.EqualFold(args[from], "auth") {
		from++
	}
	return from, to
}
