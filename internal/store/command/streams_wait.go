package command

import (
	"math"
	"slices"
	"time"
)

// streamWait returns how XREAD and XREADGROUP wait. XREADGROUP does not if it asks for pending entries: then it always
// has an answer.
func streamWait(args [][]byte) *Wait {
	o, err := parseStreamRead(args)
	if err != nil || o.blockAt == 0 {
		return nil
	}
	if o.group != nil && slices.ContainsFunc(o.ids(args), func(id []byte) bool { return string(id) != ">" }) {
		return nil
	}
	return &Wait{
		Type: TypeStream, Keys: o.keys, TimeoutAt: o.blockAt, inMilliseconds: true,
		Timeout: time.Duration(min(o.block, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond,
		Takes:   o.group != nil, Group: string(o.group), AfterLastID: slices.ContainsFunc(o.ids(args), isLastID),
		Claims: o.claims, MinIdle: o.minIdle,
	}
}

// ids returns the arguments behind the keys.
func (o *streamReadOptions) ids(args [][]byte) [][]byte { return args[o.keysAt+o.keys:] }

// isLastID reports whether an id is $, which stands for the last id of the stream when the command begins.
func isLastID(id []byte) bool { return string(id) == "$" }

// AskLastIDs returns the read of the streams' last ids that must come before an XREAD with $ waits (see
// [Wait.AfterLastID]). Its reply goes to [Operation.WithLastIDs].
func (op *Operation) AskLastIDs() Operation {
	o, _ := parseStreamRead(op.Args)
	var keys [][]byte
	for i, id := range o.ids(op.Args) {
		if isLastID(id) {
			keys = append(keys, op.Args[o.keysAt+i])
		}
	}
	question := New("lastids", keys...)
	question.DB = op.DB
	return question
}

// WithLastIDs returns the operation with the ids in the reply to [Operation.AskLastIDs] in place of $. So it can be
// executed several times, and returns what was added since it began.
func (op *Operation) WithLastIDs(reply *Reply) Operation {
	next, wait, known := *op, *op.Wait, reply.Array
	next.Args = slices.Clone(op.Args)
	o, _ := parseStreamRead(op.Args)
	ids := o.ids(next.Args)
	for i := range ids {
		if isLastID(ids[i]) && len(known) > 0 {
			ids[i], known = known[0].Bulk, known[1:]
		}
	}
	wait.AfterLastID = false
	next.Wait = &wait
	return next
}

// lastIDsSpec is the row of the command that [Operation.AskLastIDs] sends. Clients cannot call it.
func lastIDsSpec() *Spec {
	return &Spec{
		Name: "lastids", Arity: -2, Flags: SpecReadOnly, FirstKey: 1, LastKey: -1, Step: 1,
		Exec: func(tx Tx, args [][]byte) Reply {
			ids := make([]Reply, len(args)-1)
			for i, key := range args[1:] {
				s, err := openStream(tx, key)
				if err != nil {
					return ErrorReply(err)
				}
				ids[i] = idReply(s.LastID())
			}
			return Reply{Kind: ReplyArray, Array: ids}
		},
	}
}
