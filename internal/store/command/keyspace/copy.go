package keyspace

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

var (
	errSameKey       = syntax.Invalidf("source and destination objects are the same")
	errOtherDatabase = katakv.Errorf(katakv.CodeUnsupported,
		"COPY to another database is not supported here: send it outside transactions and scripts, "+
			"and on the plain port")
)

var _ = Commands.Add(&command.Spec{
	Name: "rename", Syntax: "key newkey", Arity: 3, FirstKey: 1, LastKey: 2, Step: 1, Flags: command.SpecWrite,
	Since: "1.0.0", Complexity: "O(1); O(N) to another slot", Access: "RW access delete;OW update", Exec: rename,
	Summary: "Renames a key, and overwrites what the new name held",
})

// rename executes RENAME: it moves a key's value to a new name, whose old value it overwrites, and emits the keyspace
// events. An absent key is an error, and renaming a key to itself changes nothing.
func rename(tx command.Tx, args [][]byte) command.Reply {
	if !tx.Find(args[1]).Found() {
		return command.ErrorReply(command.ErrNoKey)
	}
	if !bytes.Equal(args[1], args[2]) {
		moveKey(tx, args[1], args[2])
	}
	return command.OKReply()
}

var _ = Commands.Add(&command.Spec{
	Name: "renamenx", Syntax: "key newkey", Arity: 3, FirstKey: 1, LastKey: 2, Step: 1,
	Flags: command.SpecWrite | command.SpecFast, Since: "1.0.0", Complexity: "O(1); O(N) to another slot",
	Access: "RW access delete;OW insert", Exec: renameNX,
	Summary: "Renames a key only when the new name is unused",
})

// renameNX executes RENAMENX: it renames a key, emits the keyspace events and returns 1, or returns 0 if the new name
// is in use. An absent key is an error.
func renameNX(tx command.Tx, args [][]byte) command.Reply {
	switch {
	case !tx.Find(args[1]).Found():
		return command.ErrorReply(command.ErrNoKey)
	case tx.Exists(args[2]):
		return command.IntReply(0)
	}
	moveKey(tx, args[1], args[2])
	return command.IntReply(1)
}

func moveKey(tx command.Tx, from, to []byte) {
	tx.Move(from, to)
	tx.Event(keyevent.Generic, "rename_from", from)
	tx.Event(keyevent.Generic, "rename_to", to)
}

// copyOptions are the options of COPY.
type copyOptions struct {
	replace bool
	// database is the number of the destination's database, as clients use it; -1 means that of the source.
	database int64
}

// parseCopy parses the options DB and REPLACE of COPY source destination. args is the whole command.
func parseCopy(args [][]byte) (copyOptions, *katakv.Error) {
	o := copyOptions{database: -1}
	for i := 3; i < len(args); i++ {
		switch {
		case syntax.EqualFold(args[i], "replace"):
			o.replace = true
		case syntax.EqualFold(args[i], "db") && i+1 < len(args):
			i++
			var err *katakv.Error
			if o.database, err = command.ParseDatabase(args[i]); err != nil {
				return o, err
			}
			if !command.DatabaseExists(o.database) {
				return o, command.ErrNoDatabase
			}
		default:
			return o, syntax.ErrSyntax
		}
	}
	return o, nil
}

// CopyOptions returns the options of a COPY whose arguments were checked. database is -1 without the option DB.
func CopyOptions(args [][]byte) (database int64, replace bool) {
	o, _ := parseCopy(args)
	return o.database, o.replace
}

var _ = Commands.Add(&command.Spec{
	Name: "copy", Syntax: "source destination [DB destination-db] [REPLACE]", Arity: -3, FirstKey: 1, LastKey: 2,
	Step: 1, Flags: command.SpecWrite | command.SpecDenyOOM, Since: "6.2.0", Complexity: "O(N) for a value of N bytes",
	Access: "RO access;OW update", Exec: copyKey, Options: syntax.Check(parseCopy),
	Summary: "Copies the value of a key to another one, with its time to live, if that is absent or REPLACE is given",
})

// copyKey executes COPY within one database. It returns 0 if the source is absent, or if the destination exists and
// REPLACE is not given. It refuses a copy to another database, which may be on another shard: see [Transfer].
func copyKey(tx command.Tx, args [][]byte) command.Reply {
	o, _ := parseCopy(args)
	switch {
	case o.database >= 0 && o.database != int64(tx.Database()%slot.Single):
		return command.ErrorReply(errOtherDatabase)
	case bytes.Equal(args[1], args[2]):
		return command.ErrorReply(errSameKey)
	case !tx.Find(args[1]).Found(), !o.replace && tx.Exists(args[2]):
		return command.IntReply(0)
	}
	tx.Copy(args[1], args[2])
	tx.Event(keyevent.Generic, "copy_to", args[2])
	return command.IntReply(1)
}
