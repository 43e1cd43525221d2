package server

import (
	"github.com/katakv/katakv/internal/api/server/sequencer"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// encoder turns the replies of an executed batch into RESP, in the order of its commands.
type encoder struct {
	sequencer interface {
		EncodedFailedWrite()
		KeepsLastReply() bool
	}
	stats  *statistics
	output *output
	// responder runs the handlers of the control commands that are a part of the batch.
	responder interface {
		answerDeferred(*workspace, *deferred)
		answerMulti(*workspace, *command.Reply) int
	}
}

// mayBlock reports whether encoding a batch may have to wait: for a deferred command, or for the spool.
func (e *encoder) mayBlock(w *workspace) bool {
	return len(w.deferred) > 0 || w.publishes || e.output.outbox.InUse()
}

// encode continues with the first command that has no reply yet, and returns why it has stopped.
func (e *encoder) encode(w *workspace) sequencer.Stop {
	for !w.allAnswered() {
		switch {
		case w.deferredIsNext():
			e.responder.answerDeferred(w, &w.deferred[w.encodedDeferred])
			w.encodedDeferred++
		case w.calls[w.encodedCalls].Postponed():
			return sequencer.AtPostponedCall
		default:
			e.encodeNextCall(w)
		}
		if w.allAnswered() && e.sequencer.KeepsLastReply() {
			break
		}
		hasRoom := e.output.makeRoom(w.writer)
		if !hasRoom {
			return sequencer.AtDueOutput
		}
	}
	e.output.replies.keepEncoded(w.writer.Len()) // now, because a control command may follow that waits for long
	return sequencer.AtEnd
}

// encodeNextCall writes the reply to the next call of the batch, after it has published the messages of its scripts.
func (e *encoder) encodeNextCall(w *workspace) {
	i, o := w.encodedCalls, e.output
	call := &w.calls[i]
	// The call counts as answered from here on. A handler within its transaction may end the shared sync, and if that
	// fails, [output.confirm] replaces the replies of all unanswered calls.
	w.encodedCalls++
	if w.defers && pipeline.Interrupted(w.calls[i:i+1]) {
		e.sequencer.EncodedFailedWrite()
	}
	if o.replies.memory.Bytes() > 0 {
		o.replies.unwritten -= call.Reply.Bytes()
	}
	if call.KeepsMessages && call.Multi == router.NoMulti {
		o.publishMessages(&call.Reply) // answerMulti merges those of a transaction with its PUBLISH commands
	}
	if o.replies.excess {
		o.absorb(call)
	}
	// result is where the reply begins that a failed shared sync would replace. OK and QUEUED precede that of EXEC.
	before, result := o.outbox.Len()+w.writer.Len(), w.writer.Len()
	if call.Multi != router.NoMulti {
		result = e.responder.answerMulti(w, &call.Reply)
	} else {
		o.writeAnswer(w.writer, w.topology, call, w.envelopes[i])
	}
	e.stats.recordEncoded(w.writer, call, clientArgs(call), o.outbox.Len()+w.writer.Len()-before)
	if o.shared.effects() > 0 {
		o.withhold(w.writer, result, false)
	}
	call.Reply = command.Reply{} // release its memory before the others are written
}
