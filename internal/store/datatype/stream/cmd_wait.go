package stream

import (
	"slices"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// streamWait describes how an XREAD or XREADGROUP blocks, or returns nil if it does not. Takes is set for XREADGROUP,
// which consumes the entries that it reads. The arguments must be valid.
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

// AskLastIDs returns the internal command that fetches the last id of each stream for which a blocking XREAD gives $
// (see [command.Wait.AfterLastID]). Its reply goes to [WithLastIDs]. $ must be resolved once, before the wait:
// otherwise each retry would skip the entries added meanwhile.
func AskLastIDs(op *command.Operation) command.Operation {
	o, _ := syntax.ParseXRead(op.Args)
	var keys [][]byte
	for i, id := range o.IDs(op.Args) {
		if syntax.IsLastID(id) {
			keys = append(keys, op.Args[o.KeysAt+i])
		}
	}
	question := command.New("lastids", keys...)
	question.DB, question.AnySlot = op.DB, op.AnySlot
	return question
}

// WithLastIDs returns a copy of a blocking XREAD in which each $ is replaced by the stream's last id from the reply
// to [AskLastIDs]. The copy can be retried any number of times, and returns the entries that were added since the
// original command began.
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
