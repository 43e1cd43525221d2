package keyspace

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

var _ = Commands.Add(&command.Spec{
	Name: "migrate", Arity: -6, Flags: command.SpecWrite | command.SpecDangerous | command.SpecAfterSync,
	Since: "2.6.0",
	Syntax: "host port <key | \"\"> destination-db timeout [COPY] [REPLACE] " +
		"[AUTH password | AUTH2 username password] [KEYS key [key ...]]",
	FirstKey: migrateKey, LastKey: migrateKey, Step: 1, FindKeys: migrateKeys,
	Complexity: "that of DUMP and DEL here, and of RESTORE at the other server", Access: "RW access delete",
	ACL: "@keyspace @dangerous @slow", Tips: "nondeterministic_output",
	Summary: "Moves keys to a Redis, Valkey or KataKV: deletes each that the other server has, unless COPY is given",
})

const (
	migrateKey     = 3 // the position of the key, which is empty if KEYS follows
	migrateOptions = 6
	// defaultMigrateTimeout is that of Redis for a timeout of zero or less.
	defaultMigrateTimeout = time.Second
)

// Migration is what a call of MIGRATE asks for.
type Migration struct {
	Host, Port string
	Keys       [][]byte
	Database   int64
	// Timeout is the longest time without progress.
	Timeout       time.Duration
	Copy, Replace bool
	// User may be empty with a password, as in AUTH.
	User, Password string
	// SecretsFrom and SecretsTo are the range of arguments that has passwords. They are set for wrong options, too.
	SecretsFrom, SecretsTo int
	keysAt                 int // of the keys after KEYS; 0: there is no such option
}

var errMigrateKeys = syntax.Invalidf(
	"When using MIGRATE KEYS option, the key argument must be set to the empty string")

// ParseMigration parses MIGRATE host port key destination-db timeout [option ...]. args must have passed
// [command.Spec.CheckArity]. As in Redis, a timeout of zero or less means one second, and the option KEYS replaces the
// single key.
func ParseMigration(args [][]byte) (m Migration, err *katakv.Error) {
	if err := m.parseOptions(args); err != nil {
		return m, err
	}
	timeout, ok := syntax.ParseInt(args[5])
	database, isNumber := syntax.ParseInt(args[4])
	if !ok || !isNumber {
		return m, syntax.ErrNotInteger
	}
	m.Host, m.Port, m.Database, m.Timeout = string(args[1]), string(args[2]), database, defaultMigrateTimeout
	if timeout > 0 {
		m.Timeout = time.Duration(min(timeout, maxMigrateTimeout.Milliseconds())) * time.Millisecond
	}
	m.Keys = args[migrateKey : migrateKey+1]
	if m.keysAt > 0 {
		m.Keys = args[m.keysAt:]
	}
	return m, nil
}

// maxMigrateTimeout bounds how long a connection waits for another server that does not answer.
const maxMigrateTimeout = time.Hour

// parseOptions parses the options of MIGRATE into m. KEYS ends them: all further arguments are keys. It also records
// the range of arguments that contains credentials, so that they can be redacted, even if a later option is invalid.
func (m *Migration) parseOptions(args [][]byte) *katakv.Error {
	secrets := func(from, to int) {
		if m.SecretsTo == 0 {
			m.SecretsFrom = from
		}
		m.SecretsTo = to
	}
	for i := migrateOptions; i < len(args); i++ {
		more := len(args) - 1 - i
		switch option := args[i]; {
		case syntax.EqualFold(option, "copy"):
			m.Copy = true
		case syntax.EqualFold(option, "replace"):
			m.Replace = true
		case syntax.EqualFold(option, "auth") && more >= 1:
			m.User, m.Password = "", string(args[i+1])
			secrets(i+1, i+2)
			i++
		case syntax.EqualFold(option, "auth2") && more >= 2:
			m.User, m.Password = string(args[i+1]), string(args[i+2])
			secrets(i+1, i+3)
			i += 2
		case syntax.EqualFold(option, "keys"):
			if len(args[migrateKey]) > 0 {
				return errMigrateKeys
			}
			m.keysAt = i + 1
			return nil
		default:
			return syntax.ErrSyntax
		}
	}
	return nil
}

// migrateKeys returns the positions of the keys of MIGRATE.
func migrateKeys(args [][]byte) command.KeyPositions {
	var m Migration
	if err := m.parseOptions(args); err != nil || m.keysAt == 0 {
		return command.KeyPositions{First: migrateKey, N: 1, Step: 1}
	}
	return command.KeyPositions{First: m.keysAt, N: len(args) - m.keysAt, Step: 1}
}
