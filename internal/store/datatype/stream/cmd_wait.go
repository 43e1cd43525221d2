package stream

import (
	"slices"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// streamWait returns how XREAD and XREADGROUP wait. The arguments must be valid.
func streamWait(args [][]byte) *command.Wait {
	o, _ := syntax.ParseXRead(args)
	blocking, waits := o.Blocking(args)
	if !waits {
		return nil
	}
	return &command.Wait{
		Blocking: blocking, Type: command.TypeStream, Keys: o.Keys, Takes: o.Group != nil, Group: string(o.Group),
		Claims: o.Claims, MinIdle: o.MinIdle,
	}
}

// AskLastIDs returns the read of the streams' last ids that must come before an XREAD with $ waits (see
// [command.Wait.AfterLastID]). Its reply goes to [WithLastIDs].
func AskLastIDs(op *command.Operation) command.Operation {
	o, _ := syntax.ParseXRead(op.Args)
	var keys [][]byte
	for i, id := range o.IDs(op.Args) {
		if syntax.IsLastID(id) {
			keys = append(keys, op.Args[o.KeysAt+i])
		}
	}
	question := command.New("lastids", keys...)
	question.DB = op.DB
	return question
}

// WithLastIDs returns the operation with the ids in the reply to [AskLastIDs] in place of $. So it can be
// executed several times, and returns what was added since it began.
func WithLastIDs(op *command.Operation, reply *command.Reply) command.Operation {
	next, wait, known := *op, *op.Wait, reply.Array
	next.Args = slices.Clone(op.Args)
	o, _ := syntax.ParseXRead(op.Args)
	ids := o.IDs(next.Args)
	for i := range ids {
		if syntax.IsLastID(ids[i]) && len(known) > 0 {
			ids[i], known = known[0].Bulk, known[1:]
		}
	}
	wait.AfterLastID = false
	next.Wait = &wait
	return next
}

// The row of the command that [AskLastIDs] sends. Clients cannot call it.
var _ = commands.AddInternal(&command.Spec{
	Name: "lastids", Arity: -2, Flags: command.SpecReadOnly, FirstKey: 1, LastKey: -1, Step: 1,
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		ids := make([]command.Reply, len(args)-1)
		for i, key := range args[1:] {
			s, err := OpenKey(tx, key)
			if err != nil {
				return command.ErrorReply(err)
			}
			ids[i] = idReply(s.LastID())
		}
		return command.Reply{Kind: command.ReplyArray, Array: ids}
	},
})
