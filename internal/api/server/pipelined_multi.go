package server

import (
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// Clients such as ioredis send the transactions of all their callers over one connection. If each ended the batch, they
// would take one consensus round after another. So a transaction that has arrived completely, among other commands,
// becomes one call of the batch. Anything unusual is left to the handlers of MULTI and EXEC.

var multiSpec, _ = command.Lookup([]byte("multi"))

// addMulti looks ahead from a MULTI to its EXEC, and adds the whole transaction to the batch as one call, so that
// pipelined transactions do not take a consensus round each. It returns false, and has consumed nothing, if the
// transaction is incomplete or unusual. The handlers of MULTI and EXEC then execute it.
func (c *collector) addMulti(w *workspace) (added bool) {
	topology := w.topology
	watches := c.transaction.watched != nil || c.sequencer.RefusesExec()
	unusual := topology.Map == nil || c.push.Monitoring() || c.db.override != (databaseOverride{})
	if watches || unusual || !c.routing.order(topology).AcrossShards() {
		return false
	}
	if c.server.pauses.Active() { // EXEC checks all permissions again after the pause, also those for PUBLISH
		return false
	}
	bookmark := c.parser.Bookmark()
	queued, commands := c.lookaheadToExec(topology)
	var call router.Call
	// A transaction that arrives alone gains nothing from batching.
	if len(w.calls) > 0 || c.parser.Pending() {
		call, added = pipeline.MultiCall(commands)
	}
	if !added && len(queued) == len(commands) && c.betweenWrites(w) {
		call, added = pipeline.LookupCall(commands)
	}
	unpacked := len(queued) * unpackedBytes
	if !added || !w.reserve(unpacked) { // the handlers can wait for memory
		c.parser.Rewind(bookmark)
		return false
	}
	w.extraBytes += unpacked
	if len(w.calls) == 0 {
		w.tally.Args = execArgs // for the slow log
	}
	w.tally.Queued = append(w.tally.Queued, multiSpec)
	for _, q := range queued {
		w.tally.Queued = append(w.tally.Queued, q.spec)
	}
	// Hot keys and MONITOR sample the commands as the client sent them.
	c.stats.pickQueued(&w.tally, c.db, len(w.calls), queuedCommand{multiSpec, multiArgs})
	c.stats.pickQueued(&w.tally, c.db, len(w.calls), queued...)
	c.stats.pickQueued(&w.tally, c.db, len(w.calls), queuedCommand{execSpec, execArgs})
	w.publishes = w.publishes || len(queued) > len(commands)
	packed := w.add(&call.Operation, envelope{})
	packed.Multi, packed.Tracked = call.Multi, c.push.TracksReads()
	w.multis = append(w.multis, queued)
	endCachingChoice(c.push, c.transaction)
	return true
}

// lookaheadToExec parses ahead from a MULTI to its EXEC, so that the transaction can join a batch. It returns the
// queued commands, and those of them that run on shards. It returns none if a command is rejected, cannot be deferred
// or has not arrived, or if they exceed maxBatchBytes.
func (c *collector) lookaheadToExec(
	topology *router.Topology,
) (queued []queuedCommand, commands []command.Operation) {
	for size := 0; size < maxBatchBytes; {
		args := c.parser.Lookahead()
		if args == nil {
			break
		}
		spec, refusal := c.resolve(args)
		if refusal != nil || !c.identity.permits(spec, args) {
			break
		}
		op := command.Operation{Spec: spec, DB: c.db.current(), Args: args}
		switch {
		case spec == execSpec:
			return queued, commands
		case spec.AllowedInTransaction() && c.parser.limits.checkOperation(&op, topology) == nil:
			commands = append(commands, op)
		case !runsWithExecReply(spec) || spec.Flags.Has(command.SpecNoMulti):
			return nil, nil
		}
		queued, size = append(queued, queuedCommand{spec, args}), size+op.Bytes()+argBytes*len(args)
	}
	return nil, nil
}

// answerMulti writes the replies for the next transaction that addMulti has packed into one call, as if its commands
// had arrived singly: OK for MULTI, QUEUED for each command, and the result of EXEC. It returns where that begins.
func (r *responder) answerMulti(w *workspace, reply *command.Reply) (result int) {
	queued := w.multis[0]
	w.multis = w.multis[1:]
	exec := r.newRequest(w, queuedCommand{execSpec, execArgs})
	exec.OK()
	for range queued {
		exec.W.SimpleString("QUEUED")
	}
	result = exec.W.Len()
	if reply.Kind == command.ReplyError {
		exec.Error(reply.Err)
	} else {
		exec.writeExecuted(queued, reply, w.topology, nil)
	}
	return result
}

var multiArgs, execArgs = [][]byte{[]byte("MULTI")}, [][]byte{[]byte("EXEC")}

// clientArgs returns the arguments by which logs show a call.
func clientArgs(call *router.Call) [][]byte {
	if call.Multi != router.NoMulti {
		return execArgs
	}
	return call.Operation.Args
}
