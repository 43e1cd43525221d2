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

// addMulti adds the transaction whose MULTI was just parsed to the batch. If it returns false, it has consumed nothing.
func (c *conn) addMulti(w *workspace, topology *router.Topology) (added bool) {
	if topology.Map == nil || c.transaction.open || c.transaction.watched != nil || c.push.Tracking().On() ||
		c.push.Monitoring() || c.db.override != (databaseOverride{}) || !c.order(topology).AcrossShards() {
		return false
	}
	if c.server.pauses.active() { // EXEC checks all permissions again after the pause, also those for PUBLISH
		return false
	}
	bookmark := c.parser.Bookmark()
	queued, commands := c.lookaheadToExec(topology)
	var call router.Call
	if len(w.calls) > 0 || c.parser.Pending() {
		call, added = pipeline.MultiCall(commands)
	}
	if !added {
		c.parser.Rewind(bookmark)
		return false
	}
	call.Operation.NoTouch = c.skipsAccessStats(topology)
	if len(w.calls) == 0 {
		w.firstArgs = execArgs
	}
	c.pickQueued(&w.picked, len(w.calls), queuedCommand{multiSpec, multiArgs})
	c.pickQueued(&w.picked, len(w.calls), queued...)
	c.pickQueued(&w.picked, len(w.calls), queuedCommand{execSpec, execArgs})
	w.bytes += call.Operation.Bytes()
	w.publishes = w.publishes || len(queued) > len(commands)
	w.calls, w.callOptions, w.multis = append(w.calls, call), append(w.callOptions, nil), append(w.multis, queued)
	return true
}

// nextMayPublish reports whether the next command may run a script. Its messages would overtake those of the
// transactions in the same batch.
func (c *conn) nextMayPublish() bool {
	defer c.parser.Rewind(c.parser.Bookmark())
	args := c.parser.Lookahead()
	if args == nil {
		return c.parser.Pending()
	}
	spec, refusal := c.resolve(args)
	return refusal != nil || spec.Flags.Has(command.SpecScript) || spec.Group == command.GroupKata
}

// lookaheadToExec returns the commands up to EXEC, and those of them that run on shards. It returns none if one is
// refused, changes the connection, or has not arrived.
func (c *conn) lookaheadToExec(topology *router.Topology) (queued []queuedCommand, commands []command.Operation) {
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
		case spec.Name != "publish":
			return nil, nil
		}
		queued, size = append(queued, queuedCommand{spec, args}), size+op.Bytes()+argBytes*len(args)
	}
	return nil, nil
}

// writeMulti writes the replies from MULTI to EXEC for the next transaction of the batch.
func (c *conn) writeMulti(w *workspace, reply *command.Reply, topology *router.Topology) {
	queued := w.multis[0]
	w.multis = w.multis[1:]
	r := request{conn: c, Request: control.Request{Spec: execSpec, W: w.writer, Topology: topology}}
	r.OK()
	c.server.recorder.CountMulti(c.lapStart, len(queued))
	for _, q := range queued {
		r.W.SimpleString("QUEUED")
		c.server.recorder.CountQueued(q.spec)
	}
	if reply.Kind == command.ReplyError {
		control.WriteError(r.W, topology, reply.Err)
		return
	}
	r.writeExecuted(queued, reply, topology, nil)
}

var multiArgs, execArgs = [][]byte{[]byte("MULTI")}, [][]byte{[]byte("EXEC")}

// clientArgs returns the arguments by which logs show a call.
func clientArgs(call *router.Call) [][]byte {
	if call.Multi != router.NoMulti {
		return execArgs
	}
	return call.Operation.Args
}
