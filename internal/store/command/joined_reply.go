package command

import "github.com/katakv/katakv"

// JoinedReply joins the replies to the fragments of an operation (see [Operation.Fragment]) into one.
type JoinedReply struct {
	reply   Reply
	writes  bool
	left    int
	applied bool
	err     *katakv.Error
}

// NewJoinedReply returns an accumulator for the replies to a multi-key command, such as MGET or DEL, that was divided
// into the given number of fragments. It starts as an array with a place for each key, as OK, or as a sum of zero.
func NewJoinedReply(op *Operation, fragments int) *JoinedReply {
	j := &JoinedReply{left: fragments, writes: op.Writes()}
	switch op.Spec.Join {
	case JoinArray:
		j.reply = Reply{Kind: ReplyArray, Array: make([]Reply, op.NumKeys())}
	case JoinOK:
		j.reply = OKReply()
	default:
		j.reply = IntReply(0)
	}
	return j
}

// Expect raises the number of outstanding fragments, after one was divided again.
func (j *JoinedReply) Expect(more int) { j.left += more }

// Add adds the reply to one fragment, and reports whether it was the last. keys are the positions of the fragment's
// keys among those of the operation.
func (j *JoinedReply) Add(keys []int, reply *Reply) bool {
	j.left--
	switch reply.Kind {
	case ReplyError:
		// An unknown outcome overrides other errors: the client must learn that the write may have been applied.
		if j.err == nil || reply.Err.Code.Outcome() == katakv.OutcomeUnknown {
			j.err = reply.Err
		}
		return j.left == 0
	case ReplyArray:
		for i, k := range keys {
			j.reply.Array[k] = reply.Array[i]
		}
	case ReplyInt:
		j.reply.Int += reply.Int
	}
	j.applied = true
	return j.left == 0
}

// Reply returns the reply to the whole operation. If one shard has applied its fragment and another has not, the error
// must not say that nothing has happened.
func (j *JoinedReply) Reply() Reply {
	switch {
	case j.err == nil:
		return j.reply
	case j.writes && j.applied && j.err.Code.Outcome() == katakv.OutcomeNotApplied:
		return ErrorReply(katakv.Errorf(katakv.CodeUnknown,
			"some shards applied their part and others did not (%s): read before you retry", j.err.Message))
	default:
		return ErrorReply(j.err)
	}
}
