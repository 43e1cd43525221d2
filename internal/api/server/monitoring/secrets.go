package monitoring

import (
	"slices"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// redacted replaces passwords.
var redacted = []byte("(redacted)")

// RedactArgs returns the arguments of a command without passwords.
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

// secretsIn returns the range of arguments that may contain passwords.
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

// secretsAfterPrefix is secretsIn for the command after a prefix such as KATA JOURNEY.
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

// secretsInHello returns the credentials of HELLO version AUTH user password SETNAME name. If the options are in
// another order or malformed, it returns all of them.
func secretsInHello(args [][]byte) (from, to int) {
	from, to = 2, len(args)
	if (to == 4 || to == 7) && control.EqualFold(args[to-2], "setname") && !control.EqualFold(args[to-3], "auth") {
		to -= 2
	}
	if from < to && control.EqualFold(args[from], "auth") {
		from++
	}
	return from, to
}
