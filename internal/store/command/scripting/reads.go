package scripting

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// maxScriptReadsBytes limits the undeclared keys that one script reports: a few thousand. They are part of the reply,
// so they may take only half of what is stored with a request id.
const maxScriptReadsBytes = katakv.MaxRememberedReplyBytes / 2

// Reads are the keys that scripts have read without declaring them. They travel in a [command.ReplyPublishing], as
// the last pair: the integer 0, and a [keyspace.KeyList] or nil if there are too many.
type Reads struct {
	Keys keyspace.KeyList
	// Truncated is set if there were too many keys to report.
	Truncated bool
}

// ReadsOf returns the undeclared keys that scripts have read, for client-side caching, or nil if there are none. r is
// the reply to a script, or to a transaction, whose scripts are merged. The keys are the last pair of a
// [command.ReplyPublishing]: an integer in place of a channel, then the list, or nil if there were too many.
// [command.Reply.TakePublished] removes them.
func ReadsOf(r *command.Reply) (reads *Reads) {
	replies := scriptReplies(r)
	for i := range replies {
		pairs := replies[i].Array
		if replies[i].Kind != command.ReplyPublishing || len(pairs) < 3 ||
			pairs[len(pairs)-2].Kind != command.ReplyInt {
			continue
		}
		if reads == nil {
			reads = &Reads{}
		}
		list := &pairs[len(pairs)-1]
		reads.Keys, reads.Truncated = append(reads.Keys, list.Bulk...), reads.Truncated || list.Kind == command.ReplyNil
	}
	return reads
}

// ReadRecorder collects the [Reads] of one script.
type ReadRecorder struct {
	known map[string]bool
	reads Reads
}

// NewReadRecorder returns a recorder for the undeclared keys that a script reads. op is the script, or the transaction
// that contains it. If it is the script, its declared keys are marked as known, so that they are not reported.
func NewReadRecorder(op *command.Operation) *ReadRecorder {
	r := &ReadRecorder{known: make(map[string]bool)}
	if op.Spec.Flags.Has(command.SpecScript) {
		for i := range op.NumKeys() {
			r.known[string(op.Key(i))] = true
		}
	}
	return r
}

// Record records the keys of a command that the script calls, each once, so that client-side caching can track them. As
// in Redis, only read-only commands count. It stops once the list exceeds maxScriptReadsBytes.
func (r *ReadRecorder) Record(op *command.Operation) {
	for i := 0; i < op.NumKeys() && !op.Writes() && !r.reads.Truncated; i++ {
		if key := op.Key(i); !r.known[string(key)] {
			r.known[string(key)] = true
			r.reads.Keys = append(binary.AppendUvarint(r.reads.Keys, uint64(len(key))), key...)
			r.reads.Truncated = len(r.reads.Keys) > maxScriptReadsBytes
		}
	}
}

// AddTo attaches the undeclared keys that a script has read to its reply, for client-side caching; see [ReadsOf]. They
// travel like a published message, with the integer 0 in place of the channel, and nil in place of a truncated list. An
// error that must abort the transaction is not wrapped, so that it is still recognized.
func (r *ReadRecorder) AddTo(reply command.Reply) command.Reply {
	if len(r.reads.Keys) == 0 || reply.HitsLimitation() {
		return reply
	}
	reply = wrapped(reply)
	list := command.BulkReply(r.reads.Keys)
	if r.reads.Truncated {
		list = command.Reply{}
	}
	reply.Array = append(reply.Array, command.IntReply(0), list)
	return reply
}
