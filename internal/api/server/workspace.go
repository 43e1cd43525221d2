package server

import (
	"sync"

	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/sequencer"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// workspace holds the batch and the replies that a connection works on (it is unrelated to package kv/workspace). Idle
// connections have none.
type workspace struct {
	// topology is the one by which the batch was collected, and once it has run the one after that.
	topology *router.Topology
	batchState
	// calls is the batch: the data commands since the last control command.
	calls []router.Call
	// envelopes has one element for each call.
	envelopes []envelope
	// multis has the commands of each call that is a transaction, until its reply is written; see addMulti.
	multis   [][]queuedCommand
	tally    dispatch.Tally
	metered  meteredRequest
	deferred []deferred

	writer *resp.Writer
	// replyStart is where in writer the reply to the running control command begins.
	replyStart int
	// arena is reusable memory for the arguments of reads. arenaLent is set if the parser has used it in this turn.
	arena     *resp.Arena
	arenaLent bool
}

// batchState is the part of a workspace that is zero at the start of each batch.
type batchState struct {
	bytes int
	// writes is set if one of the calls writes, and asksFrequency if one is OBJECT FREQ, which may wait for other
	// nodes.
	writes, asksFrequency bool
	// defers is set if one of the deferred commands is a control command.
	defers bool
	// publishes is set if scripts keep their messages until their replies are encoded. That is so after a PUBLISH, or a
	// transaction with any control command, since those run only then. It is also so for a subscribed client, whose own
	// messages must follow the script's reply, and during a shared sync.
	publishes bool
	// control is the command that ended the batch because the server answers it itself, or nil.
	control     *command.Spec
	controlArgs [][]byte
	// unbatched is set if control is a data command outside MULTI.
	unbatched *unbatched
	// malformed is set if the batch has ended at input that is not RESP.
	malformed error

	// encodedCalls and encodedDeferred count the commands of each kind that the encoder has reached.
	encodedCalls, encodedDeferred int
	// running is the batch of the calls that were started last.
	running router.Batch
}

// workspaces is shared by all servers of the process. It holds about as many as there are busy connections.
var workspaces = sync.Pool{New: func() any { return &workspace{writer: resp.NewWriter(nil, resp.Protocol2)} }}

// takeWorkspace returns an empty workspace that encodes replies for an output.
func takeWorkspace(o *output) *workspace {
	w := workspaces.Get().(*workspace)
	w.writer.SetProtocol(o.protocol)
	w.writer.SetRESP2Modules(o.resp2Modules)
	return w
}

// release gives the workspace back to the pool, without the references of the last batch. Its slices are bounded by
// maxBatchCommands; the writer bounds itself. readAtOnce says that the turn's commands were reads which never left the
// connection. After any other turn, operations on other goroutines may still point into the arena.
func (w *workspace) release(readAtOnce bool) {
	if w.arenaLent && !readAtOnce {
		w.arena = nil
	}
	w.arenaLent = false
	w.clear()
	w.writer.Reset()
	workspaces.Put(w)
}

// lendArena returns reusable memory for the arguments of this turn.
func (w *workspace) lendArena() *resp.Arena {
	if w.arena == nil {
		w.arena = new(resp.Arena)
	}
	w.arenaLent = true
	return w.arena
}

// clear empties the batch and drops its references, so that the pool keeps no values alive.
func (w *workspace) clear() {
	w.topology, w.batchState = nil, batchState{}
	clear(w.calls)
	clear(w.envelopes)
	clear(w.deferred)
	w.calls, w.envelopes, w.deferred, w.multis = w.calls[:0], w.envelopes[:0], w.deferred[:0], nil
	w.tally.Clear()
}

// add appends a call to the batch, and returns it.
func (w *workspace) add(op *command.Operation, e envelope) *router.Call {
	w.bytes += op.Bytes()
	w.writes = w.writes || op.Writes()
	w.envelopes = append(w.envelopes, e)
	w.calls = append(w.calls, router.Call{})
	call := &w.calls[len(w.calls)-1]
	call.Operation, call.KeepsMessages = *op, w.publishes
	return call
}

func (w *workspace) full() bool {
	return len(w.calls)+len(w.deferred) >= maxBatchCommands || w.bytes >= maxBatchBytes
}

// unanswered returns the calls whose replies are not encoded yet.
func (w *workspace) unanswered() []router.Call { return w.calls[w.encodedCalls:] }

// discardEncoded empties the writer.
func (w *workspace) discardEncoded() {
	w.writer.Reset()
	w.replyStart = 0
}

// allAnswered reports whether all replies are encoded, except for that of the control command.
func (w *workspace) allAnswered() bool {
	return w.encodedCalls == len(w.calls) && w.encodedDeferred == len(w.deferred)
}

// deferredIsNext reports whether the next reply is that of a deferred command, and not that of a call.
func (w *workspace) deferredIsNext() bool {
	return w.encodedDeferred < len(w.deferred) && w.deferred[w.encodedDeferred].before == w.encodedCalls
}

// nextPostponed returns the postponed calls with which the unanswered ones begin.
func (w *workspace) nextPostponed() sequencer.Range {
	end := w.encodedCalls
	for end < len(w.calls) && w.calls[end].Postponed() {
		end++
	}
	return sequencer.Range{From: w.encodedCalls, To: end}
}
