package server

import (
	"errors"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/api/watching"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/store/command"
)

// responder answers the commands that the server executes itself. Its fields are all that their handlers can reach: the
// state of the client, and ways to run calls and to send replies. They neither parse input nor report steps to the
// sequencer.
type responder struct {
	server    *Server
	sequencer handlerSequencer
	link      *link
	status    *clientStatus
	stats     *statistics
	input     interface{ Pending() bool }
	reader    handlerReader
	limits    *commandLimits

	identity    *identity
	db          *databaseChoice
	routing     *routing
	transaction *transaction
	push        *pubsub.Client

	submitter   *submitter
	output      *output
	obligations handlerObligations

	// watcher is that of KATA OBSERVE, or nil.
	watcher *watching.Watcher
	// replica is set once the client has shown that it is one, and wantsEndMark by REPLCONF capa eof.
	replica, wantsEndMark bool
}

// handlerSequencer is the [sequencer.Sequencer] as handlers use it.
type handlerSequencer interface {
	End()
	Ending() bool
	RefusesWrites() bool
	RefusesDeferred() bool
	RefusesExec() bool
	WatchFailed()
}

// handlerReader is [reader] as handlers use it.
type handlerReader interface {
	tryGrow(bytes int) bool
	grow(bytes int) bool
	releaseAnswered()
	shed()
}

// handlerObligations is [obligations] as handlers use it.
type handlerObligations interface {
	flush(*workspace) bool
	awaitSync(*workspace)
	awaitAdmission(*workspace, candidate) bool
	endWrites()
}

// request is a command while its handler runs. Handlers that need less belong to components: see handlers.go.
type request struct {
	*responder
	control.Request
	w       *workspace
	flushed int // bytes that the handler has sent and removed from W
	// sampled is set by a handler that has passed the command to the activity hub itself.
	sampled bool
	// searched has the replies that EXEC has not written yet; see runQueuedSearches.
	searched []*command.Reply
	// pop is set if a blocking command has taken elements within a shared sync.
	pop bool
}

func (r *responder) newRequest(w *workspace, q queuedCommand) *request {
	return &request{
		responder: r, w: w, Request: control.Request{Spec: q.spec, Args: q.args, W: w.writer, Topology: w.topology},
	}
}

// answerControl answers the command that has ended a batch: a control command, any command inside MULTI, or a data
// command that must run alone, such as BLPOP.
func (r *responder) answerControl(w *workspace) {
	r.output.outbox.Release()
	r.status.lastCommand.Store(w.control)
	handler := handlers[w.control]
	switch {
	case r.transaction.open:
		handler = (*request).inTransaction
	case isRangeWith(queuedCommand{w.control, w.controlArgs}):
		handler = (*request).kataRange
	case r.sequencer.RefusesWrites() && r.transaction.hasEffectNow(w.control):
		handler = (*request).skip
	case handler == nil:
		handler = w.unbatched.handle
	}
	if mayQueue(w.control) { // all other clients would otherwise wait for a turn behind that queue
		r.link.turn.Yield()
	}
	r.newRequest(w, queuedCommand{w.control, w.controlArgs}).answerWith(handler)
	endCachingChoiceAfter(w.control, r.push, r.transaction)
	r.status.showTransaction(r.transaction)
	r.output.replies.unwritten, w.control = 0, nil
}

// answerWith runs a handler unless the permission was revoked, and counts the request.
func (r *request) answerWith(handler func(*request)) {
	args, effects := r.Args, r.output.shared.effects()
	r.w.replyStart = r.W.Len()
	if !r.rejectedAfterWait() {
		handler(r)
	}
	r.finish(args, r.W.Bytes()[min(r.w.replyStart, r.W.Len()):]) // a spooled reply has emptied the writer
	if r.output.shared.effects() > effects {
		r.output.withhold(r.W, r.w.replyStart, r.pop)
	}
}

// reserveInput charges the open transaction to the input budget, with further bytes that the handler is about to
// allocate. They are returned by [reader.releaseAnswered]. If it must wait, it first gives up all other memory of the
// connection, for which others may be waiting.
func (r *request) reserveInput(bytes int) *katakv.Error {
	reserved := r.reader.tryGrow(bytes)
	if reserved {
		return nil
	}
	connected := r.obligations.flush(r.w)
	if !connected {
		return errClosedWhileWaiting
	}
	r.w.shed()
	reserved = r.reader.grow(bytes)
	if !reserved {
		return errInputBusy
	}
	return nil
}

// skip refuses a command that would overtake a failed write of its pipeline.
func (r *request) skip() { r.Error(pipeline.ErrSkipped) }

// rejectMalformed answers the input at which the batch has ended because it is not RESP, and ends the connection.
func (r *responder) rejectMalformed(w *workspace) {
	r.sequencer.End()
	r.server.config.Logger.Debug("closing connection", "client", r.link.net.RemoteAddr().String(), "error", w.malformed)
	foreign, isForeign := errors.AsType[*resp.ForeignError](w.malformed)
	if isForeign && foreign.Protocol == "HTTP" {
		w.writer.Raw(r.server.httpAnswer(w.topology))
		return
	}
	invalid, isInvalid := errors.AsType[*resp.ProtocolError](w.malformed)
	if isInvalid && invalid.TooLarge && !r.identity.signedOut() { // before authentication, the limits are far lower
		r.stats.recordRefusal(nil, errHugeCommand)
	}
	w.writer.Error("ERR " + w.malformed.Error())
}
