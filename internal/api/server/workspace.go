package server

import (
	"reflect"
	"sync"

	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/sequencer"
	"github.com/katakv/katakv/internal/base/account"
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

	// memory is the workspace's part of the input budget. wasLarge is set once the turn has needed more than is free.
	memory   *account.Reservation
	wasLarge bool
}

// batchState is the part of a workspace that is zero at the start of each batch.
type batchState struct {
	// bytes is the size of the calls' arguments. extraBytes is the memory of long lists of them, and of transactions.
	bytes, extraBytes int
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

// The pools are shared by all servers of the process, and hold about as many workspaces as there are busy connections.
// Those in largeWorkspaces keep so much memory that their use needs a reservation.
var smallWorkspaces, largeWorkspaces sync.Pool

// takeWorkspace returns an empty workspace that encodes replies for an output. If a large turn is expected, it reuses
// the memory of one, as far as the input budget allows.
func takeWorkspace(o *output, memory *account.Reservation, expectsLarge bool) *workspace {
	var w *workspace
	if expectsLarge || memory.Bytes() > 0 {
		w, _ = largeWorkspaces.Get().(*workspace)
	}
	if w == nil || !memory.TryResize(max(w.batchBytes()+w.writer.HeldBytes(), memory.Bytes())) {
		w, _ = smallWorkspaces.Get().(*workspace)
	}
	if w == nil {
		w = &workspace{writer: resp.NewWriter(nil, resp.Protocol2)}
	}
	w.memory = memory
	w.writer.SetProtocol(o.protocol)
	w.writer.SetRESP2Modules(o.resp2Modules)
	return w
}

// release gives the workspace back to a pool, without the references of the last batch, and reports whether the turn
// was large. readAtOnce says that its commands were reads which never left the connection. After any other turn,
// operations on other goroutines may still point into the arena.
func (w *workspace) release(readAtOnce bool) (wasLarge bool) {
	if w.arenaLent && !readAtOnce {
		w.arena = nil
	}
	w.clear()
	w.discardEncoded()
	wasLarge = w.wasLarge
	w.arenaLent, w.wasLarge = false, false
	w.memory.Release()
	w.memory = nil
	if w.isLarge() {
		largeWorkspaces.Put(w)
	} else {
		smallWorkspaces.Put(w)
	}
	return wasLarge
}

// isLarge reports whether the workspace keeps more than small turns leave, whose slices may have doubled.
func (w *workspace) isLarge() bool {
	return w.batchBytes()-w.bytes > 2*freeBatchBytes || w.writer.HeldBytes() > 2*account.FreeBytes
}

// shed frees the memory of a batch whose replies are sent, before its control command blocks.
func (w *workspace) shed() {
	if w.isLarge() {
		w.calls, w.envelopes, w.deferred, w.running = nil, nil, nil, router.Batch{}
		w.encodedCalls, w.encodedDeferred = 0, 0
		w.writer.Free()
	}
	w.memory.Release()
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
	w.wasLarge = w.wasLarge || len(w.calls)*callBytes > freeBatchBytes
	w.topology, w.batchState = nil, batchState{}
	clear(w.calls)
	clear(w.envelopes)
	clear(w.deferred)
	w.calls, w.envelopes, w.deferred, w.multis = w.calls[:0], w.envelopes[:0], w.deferred[:0], nil
	w.tally.Clear()
}

// add appends a call to the batch, and returns it.
func (w *workspace) add(op *command.Operation, e envelope) *router.Call {
	const usualArgs = 8 // the reservation has enough to spare for their slices
	w.bytes += op.Bytes()
	w.extraBytes += max(len(op.Args)-usualArgs, 0) * argBytes
	w.writes = w.writes || op.Writes()
	w.envelopes = append(w.envelopes, e)
	w.calls = append(w.calls, router.Call{})
	call := &w.calls[len(w.calls)-1]
	call.Operation, call.KeepsMessages = *op, w.publishes
	return call
}

// callBytes and deferredBytes are the memory of a command in a batch, without its arguments.
var (
	callBytes     = int(reflect.TypeFor[router.Call]().Size() + reflect.TypeFor[envelope]().Size())
	deferredBytes = int(reflect.TypeFor[deferred]().Size())
)

// unpackedBytes is the memory of a command while its transaction waits in the node: as an operation, in the packed
// transaction, and as a call.
var unpackedBytes = callBytes + 2*int(reflect.TypeFor[command.Operation]().Size())

// batchBytes returns the memory of the batch.
func (w *workspace) batchBytes() int {
	return cap(w.calls)*callBytes + cap(w.deferred)*deferredBytes + w.bytes
}

// reserveCommand reports whether the batch may take a further command. If memory is short, the batch ends early instead
// of waiting, and the rest of the pipeline stays unparsed.
func (w *workspace) reserveCommand() bool {
	if len(w.calls)+len(w.deferred) >= maxBatchCommands || w.bytes >= maxBatchBytes {
		return false
	}
	return w.reserve(0)
}

// reserve reports whether the batch has the memory for its commands and further bytes. It does not block.
func (w *workspace) reserve(bytes int) bool {
	needed := len(w.calls)*callBytes + len(w.deferred)*deferredBytes + w.bytes + w.extraBytes + bytes
	// A reservation covers the next doubling of the slices.
	return needed < freeBatchBytes || needed < w.memory.Bytes() || w.memory.TryResize(2*needed)
}

// unanswered returns the calls whose replies are not encoded yet.
func (w *workspace) unanswered() []router.Call { return w.calls[w.encodedCalls:] }

// discardEncoded empties the writer.
func (w *workspace) discardEncoded() {
	w.wasLarge = w.wasLarge || w.writer.Peak() > account.FreeBytes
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
