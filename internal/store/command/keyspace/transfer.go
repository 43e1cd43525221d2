package keyspace

import (
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Transfer returns the operation that copies or moves a key to another database, as COPY with DB and MOVE do. Only a
// workspace executes it. The reply is 0 if the source is absent, or if the target exists and replace is not set, and 1
// otherwise.
func Transfer(fromDB uint8, from []byte, toDB uint8, to []byte, move, replace bool) command.Operation {
	name, overwrite := copyToName, uint64(0)
	if move {
		name = moveToName
	}
	if replace {
		overwrite = 1
	}
	op := command.New(name, from, syntax.Number(uint64(toDB)), to, syntax.Number(overwrite))
	op.DB = fromDB
	return op
}

const copyToName, moveToName = "copytodatabase", "movetodatabase"

// IsTransfer reports whether the operation is a [Transfer].
func IsTransfer(op *command.Operation) bool {
	return op.Spec.Name == copyToName || op.Spec.Name == moveToName
}

// SwapDatabases returns SWAPDB with the internal numbers of two databases. Only package executor executes it.
func SwapDatabases(first, second uint8) command.Operation {
	spec := command.Named("swapdb")
	return command.Operation{Spec: spec, DB: first, Args: [][]byte{[]byte(spec.Name), {first}, {second}}}
}

// SwappedDatabases returns the databases of a [SwapDatabases]. ok is false for other operations.
func SwappedDatabases(op *command.Operation) (first, second uint8, ok bool) {
	if op.Spec.Name != "swapdb" {
		return 0, 0, false
	}
	return op.Args[1][0], op.Args[2][0], true
}

var _ = Commands.AddInternal(transferSpec(copyToName, command.SpecDenyOOM, false), transferSpec(moveToName, 0, true))

// transferSpec returns the row of the internal command that copies or moves a key to another database; see [Transfer].
// Its arguments are the source key, the target database by its internal number, the target key, and "1" for REPLACE.
func transferSpec(name string, flags command.SpecFlags, move bool) *command.Spec {
	exec := func(tx command.Tx, args [][]byte) command.Reply {
		database, ok := syntax.ParseInt(args[2])
		if !ok || database < 0 || database > slot.Single {
			return command.ErrorReply(command.ErrNoDatabase)
		}
		return transfer(tx, args[1], uint8(database), args[3], move, string(args[4]) == "1")
	}
	return &command.Spec{
		Name: name, Arity: 5, Flags: command.SpecWrite | flags, FirstKey: 1, LastKey: 1, Step: 1, Exec: exec,
	}
}

// transfer copies or moves a key to another database, for COPY with DB and for MOVE, and emits Redis's keyspace events
// in each database. It returns 0 if the source is absent, or if the target exists and replace is not set. The databases
// may be on different shards, so it works only in the cross-shard executor.
func transfer(tx command.Tx, from []byte, database uint8, to []byte, move, replace bool) command.Reply {
	if tx.Reach() != command.AllShards {
		return command.ErrorReply(errOtherDatabase)
	}
	taken := false
	tx.InDatabase(database, func() { taken = !replace && tx.Exists(to) })
	if !tx.Find(from).Found() || taken {
		return command.IntReply(0)
	}
	tx.Transfer(from, database, to, move)
	event := "copy_to"
	if move {
		event = "move_to"
		tx.Event(keyevent.Generic, "move_from", from)
	}
	tx.InDatabase(database, func() { tx.Event(keyevent.Generic, event, to) })
	return command.IntReply(1)
}
