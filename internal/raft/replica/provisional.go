package replica

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
)

// A leader knows its replies before their entry is durable. A [Request.Provisional] gets them at once, so that its
// pipeline can continue and share a sync. The entry is applied as usual, so no other client sees it earlier.

// answersProvisionally reports whether a request is answered as soon as it is evaluated. That needs the only voter of
// the only data shard. No other leader can replace its proposals, so only a crash loses them, and that ends the caller
// too. Nor can the caller's later requests overtake them on another shard: a split follows them in the log.
func (w *writePath) answersProvisionally(req *Request) bool {
	if !req.Provisional {
		return false
	}
	slots := w.raft.slots()
	return slots != nil && *slots == slot.All && len(w.raft.voters()) == 1 && w.members.settled()
}

// withoutProvisional answers the provisional requests, whose replies reflect the entries up to index, and returns the
// others.
func (w *writePath) withoutProvisional(requests []evaluated, index katakv.Index) []evaluated {
	return slices.DeleteFunc(requests, func(done evaluated) bool {
		switch {
		case !w.answersProvisionally(done.Request):
			return false
		case continuesAsLongRead(done.Request, done.replies) || slices.ContainsFunc(done.replies, takesTooLong):
			w.refuse(done.Request, command.ErrLongRead)
		default:
			w.answered = append(w.answered,
				Completion{Request: done.Request, Index: index, Replies: done.all(), Provisional: true})
		}
		return true
	})
}
