package router

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// FragmentMemory holds the replies of some shards while a batch waits for those of others.
type FragmentMemory interface {
	// Hold reports whether the batch may keep total bytes. It must not block.
	Hold(total int) bool
}

var errDropped = katakv.Exhaustedf("this node has no memory for the reply: retry")

// holdFragment counts the reply to a fragment of a call, and replaces it by an error if there is no memory for it.
func (b *Batch) holdFragment(call int, reply *command.Reply) {
	if b.Fragments == nil {
		return
	}
	bytes := reply.Bytes()
	b.Calls[call].JoinedBytes += bytes
	b.fragmentBytes += bytes
	b.Dropped = b.Dropped || !b.Fragments.Hold(b.fragmentBytes)
	if b.Dropped {
		*reply = command.ErrorReply(errDropped)
	}
}
