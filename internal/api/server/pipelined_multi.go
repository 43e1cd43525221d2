package server

import (
	"github.com/katakv/katakv/internal/api/server/control"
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
func (c collector) addMulti(topology *router.Topology) (added bool) {
	w := c.w
	if topology.Map == nil || c.transaction.open || c.transaction.watched != nil || c.session.RefusesExec() ||
		c.push.Monitoring() || c.db.override != (databaseOverride{}) || !c.order(topology).AcrossShards() {
		return false
	}
	if c.server.pauses.active() { // EXEC checks all permissions again after the pause, also those for PUBLISH
		return false
	}
	bookmark := c.parser.Bookmark()
	queued, commands := c.lookaheadToExec(topology)
	var call router.Call
	// A transaction that arrives alone gains nothing from batching.
	if len(w.calls) > 0 || c.parser.Pending() {
		call, added = pipeline.MultiCall(commands)
	}
	if !added && len(queued) == len(commands) && c.betweenWrites() {
		call, added = pipeline.LookupCall(commands)
	}
	if !added {
		c.parser.Rewind(bookmark)
		return false
	}
	if len(w.calls) == 0 {
		w.tally.Args = execArgs // for the slow log
	}
	w.tally.Queued = append(w.tally.Queued, multiSpec)
	for _, q := range queued {
		w.tally.Queued = append(w.tally.Queued, q.spec)
	}
	// Hot keys and MONITOR sample the commands as the client sent them.
	c.pickQueued(&w.tally, len(w.calls), queuedCommand{multiSpec, multiArgs})
	c.pickQueued(&w.tally, len(w.calls), queued...)
	c.pickQueued(&w.tally, len(w.calls), queuedCommand{execSpec, execArgs})
	w.publishes = w.publishes || len(queued) > len(commands)
	packed := w.add(&call.Operation, envelope{})
	packed.Multi, packed.Tracked = call.Multi, c.push.TracksReads()
	w.multis = append(w.multis, queued)
	c.endCachingChoice()
	return true
}

// lookaheadToExec parses ahead from a MULTI to its EXEC, so that the transaction can join a batch. It returns the
// queued commands, and those of them that run on shards. It returns none if a command is rejected, cannot be deferred
// or has not arrived, or if they exceed maxBatchBytes.
func (c collector) lookaheadToExec(topology *router.Topology) (queued []queuedCommand, commands []command.Operation) {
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
		case spec.AllowedInTransaction() && c.checkOperation(&op, topology) == nil:
			commands = append(commands, op)
		case !spec.StaysInBatch() || spec.Flags&(command.SpecRunsWhenParsed|command.SpecNoMulti) != 0:
			return nil, nil
		}
		queued, size = append(queued, queuedCommand{spec, args}), size+op.Bytes()+argBytes*len(args)
	}
	return nil, nil
}

// writeMulti writes the replies for the next transaction that addMulti has packed into one call, as if its commands had
// arrived singly: OK for MULTI, QUEUED for each command, and the result of EXEC. It returns where that begins.
func (e encoder) writeMulti(reply *command.Reply, topology *router.Topology) (result int) {
	queued := e.w.multis[0]
	e.w.multis = e.w.multis[1:]
	r := e.newRequest(queuedCommand{execSpec, execArgs}, topology)
	r.OK()
	for range queued {
		r.W.SimpleString("QUEUED")
	}
	if result = r.W.Len(); reply.Kind == command.ReplyError {
		control.WriteError(r.W, topology, reply.Err)
	} else {
		r.writeExecuted(queued, reply, topology, nil)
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
