package command

import (
	"encoding/binary"

	"github.com/katakv/katakv"
)

// maxScriptReadsBytes limits the undeclared keys that one script reports: some thousand. Half of what is remembered
// with a request id leaves room for the reply itself.
const maxScriptReadsBytes = katakv.MaxRememberedReplyBytes / 2

// ScriptReads are the keys that scripts have read without declaring them. They travel in a [ReplyPublishing], as the
// last pair: the integer 0, and a [KeyList] or nil if there are too many.
type ScriptReads struct {
	Keys KeyList
	// Truncated is set if there were too many keys to report.
	Truncated bool
}

// ScriptReads returns the reads in the reply to a script or a transaction, or nil if there are none.
// [Reply.TakePublished] removes them.
func (r *Reply) ScriptReads() (reads *ScriptReads) {
	replies := []Reply{*r}
	if r.Kind == ReplyArray {
		replies = r.Array
	}
	for i := range replies {
		pairs := replies[i].Array
		if replies[i].Kind != ReplyPublishing || len(pairs) < 3 || pairs[len(pairs)-2].Kind != ReplyInt {
			continue
		}
		if reads == nil {
			reads = &ScriptReads{}
		}
		list := &pairs[len(pairs)-1]
		reads.Keys, reads.Truncated = append(reads.Keys, list.Bulk...), reads.Truncated || list.Kind == ReplyNil
	}
	return reads
}

// ReadRecorder collects the [ScriptReads] of one script.
type ReadRecorder struct {
	known map[string]bool
	reads ScriptReads
}

// NewReadRecorder returns a recorder for a script that is op, or a command of it.
func NewReadRecorder(op *Operation) *ReadRecorder {
	r := &ReadRecorder{known: make(map[string]bool)}
	if op.Spec.Flags.Has(SpecScript) {
		for i := range op.NumKeys() {
			r.known[string(op.Key(i))] = true
		}
	}
	return r
}

// Record records the keys of a command that the script calls. As in Redis, only read-only commands count.
func (r *ReadRecorder) Record(op *Operation) {
	for i := 0; i < op.NumKeys() && !op.Writes() && !r.reads.Truncated; i++ {
		if key := op.Key(i); !r.known[string(key)] {
			r.known[string(key)] = true
			r.reads.Keys = append(binary.AppendUvarint(r.reads.Keys, uint64(len(key))), key...)
			r.reads.Truncated = len(r.reads.Keys) > maxScriptReadsBytes
		}
	}
}

// AddTo returns the reply of the script with the recorded reads.
func (r *ReadRecorder) AddTo(reply Reply) Reply {
	if len(r.reads.Keys) == 0 || reply.HitsLimitation() {
		return reply
	}
	if reply.Kind != ReplyPublishing {
		reply = Reply{Kind: ReplyPublishing, Array: []Reply{reply}}
	}
	list := BulkReply(r.reads.Keys)
	if r.reads.Truncated {
		list = Reply{}
	}
	reply.Array = append(reply.Array, IntReply(0), list)
	return reply
}

// writeEvidence says which reply to a command proves that it has modified its key.
var writeEvidence = byCommand(map[string]string{
	"success": "append decr decrby getset hincrby hincrbyfloat hmset hset incr incrby incrbyfloat lpush lset mset " +
		"psetex rpush setex zincrby",
	"ok": "set",
	"positive": "expire expireat hdel hsetnx linsert lpushx lrem persist pexpire pexpireat pfadd rpushx sadd " +
		"sdiffstore setnx sinterstore srem sunionstore xdel xtrim zadd zdiffstore zinterstore zrangestore zrem " +
		"zremrangebylex zremrangebyrank zremrangebyscore zunionstore",
	"count":   "del unlink",
	"element": "getdel lpop rpop spop xadd zpopmax zpopmin",
})

// Modified reports whether a reply proves that the operation has modified its i-th key. If it returns false, the key
// may or may not have changed.
func (op *Operation) Modified(i int, reply *Reply) bool {
	if reply.Kind == ReplyError || i > 0 && op.Spec.Join == JoinNone { // further keys are sources
		return false
	}
	switch writeEvidence[op.Spec.FullName()] {
	case "success":
		return true
	case "ok":
		return reply.Kind == ReplyOK
	case "positive":
		return reply.Kind == ReplyInt && reply.Int > 0
	case "count":
		return reply.Int == int64(op.NumKeys())
	case "element":
		return reply.Kind == ReplyBulk || len(reply.Array) > 0
	}
	return false
}
