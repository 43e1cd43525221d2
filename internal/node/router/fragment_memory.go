package router

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

var errDropped = katakv.Exhaustedf("this node has no memory for the reply: retry")

// holdFragment counts the reply to a fragment of a call, and replaces it by an error if there is no memory for it.
func (b *Batch) holdFragment(call int, reply *command.Reply) {
	if b.Fragments == nil {
		return
	}
	bytes := reply.Bytes()
	b.Calls[call].JoinedBytes += bytes
	b.fragmentBytes += bytes
	b.Dropped = b.Dropped || b.Fragments.Lend(b.fragmentBytes) < b.fragmentBytes
	if b.Dropped {
		*reply = command.ErrorReply(errDropped)
	}
}
