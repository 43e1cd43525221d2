package scripting

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// Denials are part of the reply, which may be stored with a request id. So a script reports only its first ones, and
// the start of long names.
const maxDenials, maxDeniedBytes = 16, 256

// Denial is a call that a script's user was not permitted to make. It travels to the ACL log of the client's node as a
// pair of a [command.ReplyPublishing]: the reason, and an array with the object.
type Denial struct {
	// Reason is a number of package access; zero if nothing was denied. Object is the command, key or channel.
	Reason uint8
	Object string
}

// recordDenial takes the results of an [Authorizer], and returns the error.
func (r *scriptRun) recordDenial(d Denial, err *katakv.Error) *katakv.Error {
	if d.Reason != 0 && len(r.denials) < 2*maxDenials {
		object := command.BulkReply([]byte(d.Object[:min(len(d.Object), maxDeniedBytes)]))
		r.denials = append(r.denials, command.IntReply(int64(d.Reason)),
			command.Reply{Kind: command.ReplyArray, Array: []command.Reply{object}})
	}
	return err
}

// attach adds pairs to a script's reply, before those that it has. An error that must abort a transaction gets none, so
// that it is still recognized.
func attach(reply command.Reply, pairs []command.Reply) command.Reply {
	if len(pairs) == 0 || reply.HitsLimitation() {
		return reply
	}
	reply = wrapped(reply)
	reply.Array = slices.Insert(reply.Array, 1, pairs...)
	return reply
}

// DenialsOf returns the denials in the reply to a script or transaction. [command.Reply.TakePublished] removes them.
func DenialsOf(r *command.Reply) (denials []Denial) {
	replies := scriptReplies(r)
	for i := range replies {
		pairs := replies[i].Array
		for at := 1; replies[i].Kind == command.ReplyPublishing && at+1 < len(pairs); at += 2 {
			if object := pairs[at+1].Array; len(object) == 1 {
				denials = append(denials, Denial{uint8(pairs[at].Int), string(object[0].Bulk)})
			}
		}
	}
	return denials
}
