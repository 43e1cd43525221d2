package scripting

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// maxScriptReadsBytes limits the undeclared keys that one script reports: some thousand. Half of what is remembered
// with a request id remains for the reply itself.
const maxScriptReadsBytes = katakv.MaxRememberedReplyBytes / 2

// Reads are the keys that scripts have read without declaring them. They travel in a [command.ReplyPublishing], as
// the last pair: the integer 0, and a [keyspace.KeyList] or nil if there are too many.
type Reads struct {
	Keys keyspace.KeyList
	// Truncated is set if there were too many keys to report.
	Truncated bool
}

// ReadsOf returns the reads in the reply to a script or a transaction, or nil if there are none.
// [command.Reply.TakePublished] removes them.
func ReadsOf(r *command.Reply) (reads *Reads) {
	replies := []command.Reply{*r}
	if r.Kind == command.ReplyArray {
		replies = r.Array
	}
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

// NewReadRecorder returns a recorder for a script that is op, or a command of it.
func NewReadRecorder(op *command.Operation) *ReadRecorder {
	r := &ReadRecorder{known: make(map[string]bool)}
	if op.Spec.Flags.Has(command.SpecScript) {
		for i := range op.NumKeys() {
			r.known[string(op.Key(i))] = true
		}
	}
	return r
}

// Record records the keys of a command that the script calls. As in Redis, only read-only commands count.
func (r *ReadRecorder) Record(op *command.Operation) {
	for i := 0; i < op.NumKeys() && !op.Writes() && !r.reads.Truncated; i++ {
		if key := op.Key(i); !r.known[string(key)] {
			r.known[string(key)] = true
			r.reads.Keys = append(binary.AppendUvarint(r.reads.Keys, uint64(len(key))), key...)
			r.reads.Truncated = len(r.reads.Keys) > maxScriptReadsBytes
		}
	}
}

// AddTo returns the reply of the script with the recorded reads.
func (r *ReadRecorder) AddTo(reply command.Reply) command.Reply {
	if len(r.reads.Keys) == 0 || reply.HitsLimitation() {
		return reply
	}
	if reply.Kind != command.ReplyPublishing {
		reply = command.Reply{Kind: command.ReplyPublishing, Array: []command.Reply{reply}}
	}
	list := command.BulkReply(r.reads.Keys)
	if r.reads.Truncated {
		list = command.Reply{}
	}
	reply.Array = append(reply.Array, command.IntReply(0), list)
	return reply
}
