package server

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/api/server/ft"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// execSpec is the command EXEC.
var execSpec, _ = command.Lookup([]byte("exec"))

// isExec reports whether a command is EXEC, even with wrong arguments.
func isExec(args [][]byte) bool {
	spec, _ := command.Lookup(args[0])
	return spec == execSpec
}

var errStopping = katakv.Errorf(katakv.CodeClusterDown,
	"this node is stopping, and nothing was changed: connect to another one")

// exec is EXEC outside a transaction, or with too many arguments.
func (r *request) exec() {
	if refusal := r.Spec.CheckArity(r.Args); refusal != nil {
		r.abortExec(refusal)
		return
	}
	r.Fail("EXEC without MULTI")
}

// abortExec rejects an EXEC. That ends the transaction, as the client expects of any reply to EXEC.
func (r *request) abortExec(reason *katakv.Error) {
	r.transaction.end()
	r.W.Error("EXECABORT Transaction discarded because of: " + reason.Message)
}

// abortIfExec returns the error for a command that is rejected before its handler runs. As in Redis, a rejected EXEC
// discards the transaction and the watched keys, even without MULTI.
func (t *transaction) abortIfExec(spec *command.Spec, args [][]byte, reason *katakv.Error) *katakv.Error {
	if _, ok := parseExec(spec, args); !ok {
		return reason
	}
	t.end()
	t.status.showTransaction(t)
	// With this code, the prefix is the first word of the message.
	return katakv.Errorf(katakv.CodeScript, "EXECABORT Transaction discarded because of: %s",
		strings.TrimPrefix(reason.Error(), "ERR "))
}

// execOptions is what KATA ONCE and KATA JOURNEY before EXEC ask for.
type execOptions struct {
	idempotent *command.Idempotent
	envelope
	// refusal is why the request id is invalid.
	refusal *katakv.Error
}

// parseExec reports whether a command is EXEC, possibly after the prefixes KATA ONCE (a request id) and KATA JOURNEY (a
// request trace), and returns the options that those prefixes set.
func parseExec(spec *command.Spec, args [][]byte) (options execOptions, ok bool) {
	for spec.CommandAt > 0 {
		switch spec.FullName() {
		case "kata|journey":
			options.trace = journey.New()
		case "kata|once":
			options.idempotent, options.refusal = command.NewIdempotent(args[2])
		default:
			return options, false
		}
		args = args[spec.CommandAt:]
		next, refusal := command.Resolve(args)
		if refusal != nil {
			return options, false
		}
		spec = next
	}
	return options, spec == execSpec && len(args) == 1
}

// isEndedBy reports whether a command is the EXEC of an open transaction.
func (t *transaction) isEndedBy(spec *command.Spec, args [][]byte) bool {
	_, ok := parseExec(spec, args)
	return ok && t.open
}

// executeTransaction answers EXEC: it checks the permissions for the queued commands again, executes them, and writes
// their replies. The transaction ends, whatever the result.
func (r *request) executeTransaction(options execOptions) {
	if r.Topology.Map == nil && r.Spec != execSpec { // a bare EXEC may run commands that need no cluster
		options.refusal = router.ErrNoCluster
	}
	if options.idempotent != nil &&
		slices.ContainsFunc(r.transaction.commands, func(q queuedCommand) bool { return createsIndex(q.spec) }) {
		options.refusal = errCreateWithRequestID
	}
	if options.refusal != nil {
		r.abortExec(options.refusal)
		return
	}
	commands, broken := r.transaction.commands, r.transaction.broken
	if broken {
		r.transaction.end()
		r.W.Error("EXECABORT Transaction discarded because of previous errors.")
		return
	}
	for _, q := range commands {
		if err := r.identity.checkAccess(q.spec, q.args); err != nil { // permissions may have changed
			r.transaction.end()
			r.W.Error("EXECABORT Transaction discarded because of: " + err.Error())
			return
		}
	}
	refusal := r.reserveInput(len(commands) * unpackedBytes)
	defer r.reader.releaseAnswered()
	if refusal != nil {
		r.abortExec(refusal)
		return
	}
	// Searches run first, because they must not see the transaction's writes.
	r.searched = r.runQueuedSearches(commands)
	call := r.runTransaction(options)
	if failedWith(call, katakv.CodeTooLarge) && options.trace == nil {
		call = r.retryLargeReads(call)
	}
	r.transaction.end()
	topology := r.server.config.Backend.Topology()
	if call.Reply.Kind == command.ReplyError {
		control.WriteError(r.W, topology, call.Reply.Err)
		return
	}
	if call.Reply.Kind == command.ReplyArray { // for hot keys and MONITOR
		var t dispatch.Tally
		r.stats.pickQueued(&t, r.db, 0, commands...)
		r.stats.meter.Report(&t, *call)
	}
	options.wrap(r.W, topology, call, func() { r.writeExecuted(commands, &call.Reply, topology, options.idempotent) })
}

// runTransaction executes the data commands that MULTI has queued, unless a watched key has changed. A transaction
// within one slot is a single operation of its shard. Any other may need the cross-shard coordinator, and is an error
// if the connection may not use that.
func (r *request) runTransaction(options execOptions) *router.Call {
	if r.sequencer.RefusesExec() {
		return new(router.Call) // its nil reply says that a watched key may have changed
	}
	all := r.collectTransaction()
	if all.publishes && r.sequencer.RefusesWrites() {
		return failedCall(pipeline.ErrSkipped)
	}
	if all.publishes && !r.obligations.awaitAdmission(r.w, candidate{writes: true}) {
		return failedCall(errStopping)
	}
	if len(all.commands)+len(all.watched) == 0 {
		err := r.recheckRequest()
		return &router.Call{Reply: command.ReplyUnless(err, command.Reply{Kind: command.ReplyArray})}
	}
	t, oneDatabase := all.inOneDatabase()
	op, oneSlot := t.Operation()
	crossSlot := r.routing.acceptsSeveralSlots()
	switch flushes := all.flushesOtherShards(oneDatabase); {
	case oneDatabase && oneSlot && !flushes:
	case oneDatabase && options.idempotent == nil && crossSlot && pipeline.Packable(t.Commands):
		call := all.call(op)
		call.Multi = router.MultiInSeveralSlots // package pipeline chooses how to execute it
		return r.runAtomically([]router.Call{call}, nil, options.envelope)
	case oneDatabase && oneSlot, crossSlot:
		return r.runCrossSlot(all, options.idempotent, options.envelope)
	default:
		return failedCall(crossSlotError(r.server.clustered()))
	}
	if op.Writes() {
		op.Idempotent = options.idempotent
	}
	return r.runAtomically([]router.Call{all.call(op)}, nil, options.envelope)
}

// retryLargeReads runs the open transaction in the executor, if it only reads and the shards have refused its size.
// Some clients send every pipeline as a transaction, such as one that lists all jobs of a queue.
func (r *request) retryLargeReads(refused *router.Call) *router.Call {
	all, receiver := r.collectTransaction(), r.output.receiver()
	unfit := func(op command.Operation) bool {
		return op.Writes() || op.MayHaveScripts() || op.Spec.Group == command.GroupKata
	}
	if receiver == nil || len(all.commands) == 0 || slices.ContainsFunc(all.commands, unfit) {
		return refused
	}
	all.encoding = receiver.Encoding()
	if call := r.runCrossSlot(all, nil, envelope{}); !failedWith(call, katakv.CodeTooLarge) {
		return call
	}
	return refused // its error does not speak of scripts
}

// collectTransaction returns the part of the open transaction that shards execute: the watched keys and the data
// commands, each with its database. Queued SELECT and CLIENT CACHING commands run only afterwards, so their effects on
// later commands are simulated here.
func (r *request) collectTransaction() *crossSlotTxn {
	t, selected := &crossSlotTxn{}, r.db.selected
	tracks := r.push.TracksReads()
	keys := slices.SortedFunc(maps.Keys(r.transaction.watched),
		func(a, b watchedKey) int { return cmp.Compare(a.key, b.key) })
	for _, k := range keys {
		state := r.transaction.watched[k]
		t.watched = append(t.watched, txn.WatchedIn{DB: k.database, Watched: txn.Watched{
			Key: []byte(k.key), Revision: state.revision, Until: state.until,
			AbsentSince: r.transaction.absent.since(k),
		}})
	}
	t.commands = make([]command.Operation, 0, len(r.transaction.commands))
	for _, q := range r.transaction.commands {
		selected = r.db.selectedAfter(q, selected)
		if q.spec.FullName() == "client|caching" && r.push.Tracking().OptIn() {
			tracks = true
		}
		t.publishes = t.publishes || q.spec.Flags.Has(command.SpecPublishes)
		if q.runsOnShards() {
			t.tracked = tracks
			t.commands = append(t.commands, command.Operation{Spec: q.spec, DB: r.db.internal(selected), Args: q.args})
		}
	}
	return t
}

// writeExecuted writes the reply to EXEC. It merges the shards' replies, which are in reply, with those of searches and
// control commands, in the order of the queue. Control commands such as PING are executed only now. A nil reply means
// that a watched key has changed.
func (r *request) writeExecuted(
	commands []queuedCommand, reply *command.Reply, topology *router.Topology, id *command.Idempotent,
) {
	if reply.Kind == command.ReplyNil {
		r.W.NullArray()
		return
	}
	r.W.ArrayHeader(len(commands))
	answers, tracking := reply.Array, r.push.Tracking()
	for _, q := range commands {
		if q.runsOnShards() {
			// A script's messages were kept in its reply, to stay in order with the transaction's PUBLISH commands.
			r.output.publishMessages(&answers[0])
			if isFlush(q.spec) && answers[0].Err == nil { // as in Redis, a flush also drops search indexes
				answers[0] = command.ReplyUnless(r.dropIndexes(q.spec, id), answers[0])
			}
			r.server.recorder.CountQueuedReply(q.spec, &answers[0])
			r.output.writeElement(r.W, topology, &answers[0])
			answers = answers[1:]
			// A queued CLIENT TRACKING took effect only after this command had run, so its reads were not tracked.
			if r.push.Tracking() != tracking {
				r.push.InvalidateReads(&command.Operation{Spec: q.spec, Args: q.args})
			}
			continue
		}
		if ft.ReadsDocuments(q.spec) {
			r.writeSearch(r.searched[0])
			r.searched = r.searched[1:]
			continue
		}
		next := *r
		next.Spec, next.Args, next.InExec = q.spec, q.args, true
		handlers[q.spec](&next)
	}
}
