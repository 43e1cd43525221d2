package internode

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// The commands that only nodes use, with each other. Clients cannot call them.
var _ = Commands.AddInternal(&command.Spec{
	Name: "page", Arity: -4, Flags: command.SpecReadOnly, Target: command.TargetSlot, Options: syntax.CheckSlot(1),
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		if tx.Database() != 0 {
			return databasePage(tx, scanOf(args))
		}
		return tx.(Shard).Page(scanOf(args))
	},
}, &command.Spec{
	Name: "holdskeys", Arity: 2, Flags: command.SpecReadOnly, Target: command.TargetSlot, Options: syntax.CheckSlot(1),
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		from, _ := syntax.ParseInt(args[1])
		return command.FlagReply(tx.(Shard).HoldsKeys(katakv.Slot(from)))
	},
}, &command.Spec{
	Name: "changemap", Arity: 2, Flags: command.SpecWrite,
	Exec: func(tx command.Tx, args [][]byte) command.Reply { return tx.(Shard).ChangeMap(args[1]) },
}, &command.Spec{
	Name: "shardstatus", Arity: -2, Flags: command.SpecReadOnly | command.SpecAsksLeader, Target: command.TargetShard,
	Options: checkShard,
})

func checkShard(args [][]byte) *katakv.Error {
	if n, ok := syntax.ParseInt(args[1]); !ok || n < 0 {
		return katakv.Errorf(katakv.CodeInvalid, "%q is no shard", syntax.Printable(args[1]))
	}
	return nil
}

// HoldsKeys returns the operation that returns 1 if a database has keys in slot from or in a later slot of the same
// shard, otherwise 0.
func HoldsKeys(database uint8, from katakv.Slot) command.Operation {
	op := command.New("holdskeys", syntax.Number(from))
	op.DB = database
	return op
}

// ChangeMap returns the operation that applies a change to the cluster map. change is an encoded placement.Change. The
// operation is for the meta shard. Its reply is the epoch of a map that contains the change. Releases up to feature
// level 11 reply OK instead, and check only whether the reply is an error.
func ChangeMap(change []byte) command.Operation { return command.New("changemap", change) }
