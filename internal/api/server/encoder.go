package server

import (
	"errors"

	"github.com/katakv/katakv/internal/api/server/session"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// encoder turns the replies of an executed batch into RESP, in the order of its commands.
type encoder struct{ *conn }

// mayBlock reports whether encoding the batch may have to wait: for a deferred command, or for the spool.
func (e encoder) mayBlock() bool { return len(e.w.deferred) > 0 || e.w.publishes || e.outbox.InUse() }

// encodeBatch performs [session.Encode].
func (e encoder) encodeBatch() {
	w, stop := e.w, e.encodeReplies()
	if stop != session.AtEnd {
		e.session.Encoded(stop, session.Progress{MayHaveGone: stop == session.AtPostponedCall && e.mayHaveGone()})
		return
	}
	e.replies.release() // now, because a control command may follow that waits for long
	if w.malformed != nil {
		e.rejectInput(w.malformed)
		e.session.End()
	}
	progress := e.progress()
	if w.control != nil {
		progress.ControlNeedsSync = e.shared != nil && e.needsConfirmation()
		progress.OutputDue = progress.OutputDue || e.push.MustPrecede(w.control)
		w.candidate = candidate{
			// EXEC and data commands ask for admission again, once it is known whether they write.
			writes:      handlers[w.control] != nil && e.hasEffectNow(w.control),
			passesPause: w.control.Flags.Has(command.SpecWhilePaused), reportsClose: true,
		}
	}
	e.session.Encoded(session.AtEnd, progress)
}

// encodeReplies continues with the first command that has no reply yet, and returns why it has stopped.
func (e encoder) encodeReplies() session.Stop {
	w := e.w
	for {
		deferredIsNext := w.answered < len(w.deferred) && w.deferred[w.answered].before == w.encoded
		switch {
		case deferredIsNext:
			w.answered++
			e.answerDeferred(&w.deferred[w.answered-1])
		case w.encoded == len(w.calls):
			return session.AtEnd
		case w.calls[w.encoded].Postponed():
			w.resumePostponed()
			return session.AtPostponedCall
		default:
			w.encoded++
			e.encodeCall(w.encoded - 1)
		}
		isLast := w.encoded == len(w.calls) && w.answered == len(w.deferred)
		keptBack := isLast && e.session.MayLinger()
		if !keptBack && e.mustWrite() {
			return session.AtDueOutput
		}
	}
}

// mustWrite reports whether the encoded replies must be sent before further ones: the client's own messages wait for
// them, or they are large. It moves large ones to the spool instead, if they exceed the port's budget.
func (e encoder) mustWrite() bool {
	if e.push.MessagesDue() {
		return true
	}
	if !e.outputFull(e.w.writer.Len()) {
		return false
	}
	spilled := e.shared == nil && e.spill(e.w.writer)
	return !spilled
}

// resumePostponed prepares the start of the postponed calls at which the encoder has stopped. The replies before them
// are sent first, so that a connection holds a bounded amount.
func (w *workspace) resumePostponed() {
	w.started, w.until, w.resumed = w.encoded, w.encoded, true
	for w.until < len(w.calls) && w.calls[w.until].Postponed() {
		w.until++
	}
	rest := w.calls[w.encoded:]
	w.candidate = candidate{calls: rest, writes: router.AnyWrites(rest), reportsClose: true}
}

// encodeCall writes the reply to the i-th call of the batch, after it has published the messages of its scripts.
func (e encoder) encodeCall(i int) {
	w := e.w
	call := &w.calls[i]
	w.failed = w.failed || w.defers && pipeline.Interrupted(w.calls[i:i+1])
	if e.replies.taken > 0 {
		e.replies.unwritten -= call.Reply.Bytes()
	}
	if call.KeepsMessages && call.Multi == router.NoMulti {
		e.publishMessages(&call.Reply) // writeMulti merges those of a transaction with its PUBLISH commands
	}
	if e.replies.excess {
		e.absorb(call)
	}
	before, result := e.outbox.Len()+w.writer.Len(), w.writer.Len()
	if call.Multi != router.NoMulti {
		result = e.writeMulti(&call.Reply, w.topology)
	} else {
		e.writeAnswer(w.writer, w.topology, call, w.envelopes[i])
	}
	e.recordEncoded(w.writer, call, clientArgs(call), e.outbox.Len()+w.writer.Len()-before)
	if e.shared.effects() > 0 {
		e.withhold(w.writer, result, false)
	}
	call.Reply = command.Reply{} // release its memory before the others are written
}

// rejectInput answers input that is not RESP. The connection must end after it.
func (e encoder) rejectInput(err error) {
	e.server.config.Logger.Debug("closing connection", "client", e.net.RemoteAddr().String(), "error", err)
	var foreign *resp.ForeignError
	if errors.As(err, &foreign) && foreign.Protocol == "HTTP" {
		e.w.writer.Raw(e.server.httpAnswer(e.w.topology))
		return
	}
	// Clients that have not authenticated have far lower limits.
	if malformed, ok := errors.AsType[*resp.ProtocolError](err); ok && malformed.TooLarge && !e.identity.signedOut() {
		e.recordRefusal(nil, errHugeCommand)
	}
	e.w.writer.Error("ERR " + err.Error())
}
