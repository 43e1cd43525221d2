package server

import (
	"errors"
	"strings"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// workspace holds the batch and the replies that a connection works on (it is unrelated to package kv/workspace). Idle
// connections have none.
type workspace struct {
	// topology is the one by which the batch was collected; nil: there is no batch. endReason is the result of collect.
	topology  *router.Topology
	endReason error
	// executed is set once the calls have their replies.
	executed bool
	// calls is the batch: the data commands since the last control command.
	calls []router.Call
	// envelopes has one element for each call.
	envelopes []envelope
	// multis has the commands of each call that is a transaction, until its reply is written; see addMulti.
	multis [][]queuedCommand
	// publishes is set once the batch has a PUBLISH, or a transaction with any control command. Those are executed when
	// their replies are written, so later scripts keep their messages until then too.
	publishes bool
	tally     dispatch.Tally
	metered   meteredRequest
	// asksFrequency is set if one of the calls is OBJECT FREQ, which may wait for other nodes.
	asksFrequency bool
	deferred      []deferred
	// defers is set if one of those is a control command.
	defers bool
	bytes  int
	// control is the command that ended the batch because the server answers it itself, or nil.
	control     *command.Spec
	controlArgs [][]byte
	// unbatched is set if control is a data command outside MULTI.
	unbatched *unbatched

	writer *resp.Writer
	// arena is reusable memory for the arguments of commands on the fast path.
	arena *resp.Arena
}

// workspaces is shared by all servers of the process. It holds about as many as there are busy connections.
var workspaces = sync.Pool{New: func() any { return &workspace{writer: resp.NewWriter(nil, resp.Protocol2)} }}

func (c *conn) takeWorkspace() *workspace {
	w := workspaces.Get().(*workspace)
	w.writer.SetProtocol(c.protocol)
	w.writer.SetRESP2Modules(c.resp2Modules)
	return w
}

// release gives the workspace back to the pool, without the references of the last batch. Its slices are bounded by
// maxBatchCommands; the writer bounds itself.
func (w *workspace) release() {
	w.clear()
	w.writer.Reset()
	workspaces.Put(w)
}

// clear empties the batch and drops its references, so that the pool keeps no values alive.
func (w *workspace) clear() {
	w.publishes, w.defers = false, false
	clear(w.calls)
	clear(w.envelopes)
	clear(w.deferred)
	w.calls, w.envelopes, w.deferred, w.bytes = w.calls[:0], w.envelopes[:0], w.deferred[:0], 0
	w.control, w.controlArgs, w.unbatched, w.multis = nil, nil, nil, nil
	w.topology, w.endReason, w.executed, w.asksFrequency = nil, nil, false, false
	w.tally.Clear()
}

func (w *workspace) full() bool {
	return len(w.calls)+len(w.deferred) >= maxBatchCommands || w.bytes >= maxBatchBytes
}

func (c *conn) rejectCommand(w *workspace, args [][]byte, err *katakv.Error) {
	c.server.recorder.CountRejected(args, err)
	c.recordRefusal(c.specOf(args), err)
	c.endCachingChoice()
	w.deferred = append(w.deferred, deferred{before: len(w.calls), err: err})
}

// collect parses buffered commands into a batch of data commands, and records an error for each command that it
// rejects. A control command, which the server answers itself, ends the batch and is left in w.control. collect returns
// nil after a control command or when the batch is full, and resp.ErrIncomplete when all complete commands were read.
// Any other error means that the input is not valid RESP, and the connection must end.
func (c *conn) collect(w *workspace, topology *router.Topology) error {
	w.clear()
	w.publishes = c.push.Subscribed() // a script's messages to this client must follow the script's reply
	for !w.full() {
		args, err := c.parser.Next()
		if err != nil {
			if errors.Is(err, resp.ErrIncomplete) { // the usual end of a batch
				return err
			}
			if tooLarge, ok := errors.AsType[*resp.TooLargeError](err); ok {
				c.rejectTooLarge(w, tooLarge)
				continue
			}
			return err
		}
		spec, refusal := c.resolve(args)
		// The prefix KATA IN selects a database for one command only.
		if c.db.override = (databaseOverride{}); spec == inSpec && refusal == nil && !c.transaction.open {
			if spec, args, refusal = c.db.parseIn(args); refusal == nil {
				refusal = c.checkIn()
			}
		}
		switch {
		// An EXEC with wrong arguments still goes to its handler, because it must end the transaction.
		case refusal != nil && isExec(args) && len(args) > 1:
			w.control, w.controlArgs = execSpec, args
			return nil
		case refusal != nil:
			c.rejectCommand(w, args, refusal)
		case topology.Map == nil && !spec.Flags.Has(command.SpecLoading) && !c.endsTransaction(spec, args):
			c.rejectCommand(w, args, router.ErrNoCluster)
		case c.identity.restricted && c.denies(w, spec, args): // denies has written the error
		case c.push.Refuses(spec):
			c.rejectCommand(w, args, katakv.Errorf(katakv.CodeInvalid, "Can't execute '%s': "+
				"only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET "+
				"are allowed in this context", spec.FullName()))
		case c.push.Monitoring() && usesKeyspace(spec):
			c.rejectCommand(w, args, errMonitorKeyspace)
		case spec == multiSpec && c.addMulti(w, topology): // the whole transaction has joined the batch as one call
		case c.deferControl(w, queuedCommand{spec, args}, topology):
		// The batch ends before a command that cannot join it. That command runs only after execute has finished the
		// batch, so it sees the effects of all earlier commands, and its reply follows theirs.
		case handlers[spec] != nil || c.transaction.open || !c.addCall(w, spec, args, topology):
			w.control, w.controlArgs = spec, args
			return nil
		}
	}
	return nil
}

// addCall adds a data command to the batch. It returns false if the command must be executed alone: it may wait for
// elements, reads streams in several slots, or copies a key to another database.
func (c *conn) addCall(w *workspace, spec *command.Spec, args [][]byte, topology *router.Topology) bool {
	op, err := c.parse(spec, args, topology)
	var e envelope
	if err == nil {
		e, err = w.parseEnvelope(spec, args, topology)
	}
	if err != nil {
		c.rejectCommand(w, args, err)
		// Hot keys and MONITOR sample a rejected command too.
		c.pickQueued(&w.tally, dispatch.NoCall, queuedCommand{spec, args})
		return true
	}
	if mayBlock(&op) || c.copiesElsewhere(&op, topology) {
		w.unbatched = &unbatched{op, e}
		return false
	}
	c.meter.PickCall(&w.tally, &op, args, len(w.calls)) // samples it for hot keys and MONITOR
	// OBJECT FREQ may need an estimate from other nodes after the batch has run.
	w.asksFrequency = w.asksFrequency || op.Spec == frequencySpec
	w.bytes += op.Bytes()
	w.calls = append(w.calls, router.Call{Operation: op, Tracked: c.push.TracksReads(), KeepsMessages: w.publishes})
	w.envelopes = append(w.envelopes, e)
	c.endCachingChoice() // CLIENT CACHING applies to one command only
	return true
}

var errCrossSlotIdempotent = katakv.Errorf(katakv.CodeCrossSlot, "with a request id, the keys of a blocking command "+
	"or of XREADGROUP must be in one slot: give them one hash tag, or send the command without KATA ONCE")

// parse turns a data command into an operation with the connection's database, and checks it against the
// size limits and the feature level. Keys in several slots are a CROSSSLOT error, unless this connection may run the
// command in fragments (as MGET), as a cross-shard transaction, or as a blocking command on several slots.
func (c *conn) parse(spec *command.Spec, args [][]byte, topology *router.Topology) (command.Operation, *katakv.Error) {
	op, err := spec.Operation(args)
	op.DB = c.db.current()
	if err == nil {
		err = c.checkOperation(&op, topology)
	}
	// The setting multi-key-commands=per-shard gives up atomicity across shards for commands that can be divided.
	if err == nil && op.Spec.Join != command.JoinNone &&
		topology.Map.Settings.MultiKeyCommands == placement.MultiKeyPerShard {
		op.PerShard = op.PerShard || !op.OneSlot()
	}
	divisible := err == nil && op.Spec.Join != command.JoinNone && (!c.server.clustered() || c.crossSlotOn)
	if err == nil && !divisible && !c.isAtomic(&op, topology) && !op.OneSlot() && !c.waitsCrossSlot(&op, topology) {
		if err = c.crossSlot(); op.Idempotent != nil && mayBlock(&op) && c.allowsCrossSlot(topology) {
			err = errCrossSlotIdempotent
		}
	}
	return op, err
}

// checkOperation returns an error if the operation exceeds a limit or needs a higher feature level than the cluster
// has.
func (c *conn) checkOperation(op *command.Operation, topology *router.Topology) *katakv.Error {
	if t := txn.Of(op); t != nil {
		return c.checkTransaction(t, topology)
	}
	if level := op.FeatureLevel(); level > topology.Map.FeatureLevel {
		return command.FeatureLevelError(op.Spec.FullName(), level, topology.Map.FeatureLevel)
	}
	if have := topology.Map.FeatureLevel; have < feature.CrossShardTransactions && op.KeylessIdempotent() {
		return command.FeatureLevelError("a request id for a script without keys", feature.CrossShardTransactions, have)
	}
	return c.limits.Check(op)
}

// checkTransaction checks the commands and watched keys of KATA TRANSACTION against the size limits and the cluster's
// feature level.
func (c *conn) checkTransaction(t *txn.Transaction, topology *router.Topology) *katakv.Error {
	for i := range t.Commands {
		if err := c.checkOperation(&t.Commands[i], topology); err != nil {
			return err
		}
	}
	for _, w := range t.Watched {
		if err := c.limits.CheckKey(w.Key); err != nil {
			return err
		}
	}
	if !t.OneSlot() && topology.Map.FeatureLevel < feature.CrossShardTransactions {
		return c.crossSlot()
	}
	return nil
}

// execute runs the batch of data commands that collect has put into w, and encodes one reply for each command into
// w.writer, in the order of the commands. If the fast path or a submission has already run the batch, only the replies
// are left to do. It sends replies whenever the buffer is full; the caller sends the rest. It returns false if the
// connection must end.
func (c *conn) execute(w *workspace) bool {
	// With CLIENT TRACKING, invalidations are held back until the batch's replies are out. One that overtook the reply
	// to a read would be ignored by the client, which would then cache the stale value with no invalidation to come.
	if c.push.Tracking().On() {
		c.push.Pin(true)
		defer c.push.Pin(false)
	}
	if len(w.calls) > 0 && !w.executed {
		// CLIENT PAUSE holds the batch here, before any of it has taken effect.
		if !c.awaitPauseFor(w.calls...) {
			w.writer.Error(errClosedWhileWaiting.Error())
			c.flush(w)
			return false
		}
		c.run(w, 0, len(w.calls))
		c.finishBatch(w)
	} else if !w.executed {
		c.meter.Report(&w.tally) // rejected commands, for hot keys and MONITOR
	}
	// Large replies are charged to the port's budget before they are encoded. This may wait, and repeat a read-only
	// batch.
	c.holdReplies(w.calls, func() { c.run(w, 0, len(w.calls)) })
	if !c.writeBatch(w) {
		return false
	}
	c.replies.release() // now, because a control command may follow that waits for long
	defer c.outbox.Release()
	return c.outbox.Len() == 0 || c.flush(w)
}

// writeBatch encodes the replies of an executed batch in the order of its commands. It returns false if the connection
// must end.
func (c *conn) writeBatch(w *workspace) (connected bool) {
	queue, failed, connected := w.deferred, false, true
	sendIfFull := func(nextCall int) {
		if !connected {
			w.writer.Reset()
		} else if c.outputFull(w.writer.Len()) {
			if failed = !c.endSharedSync(w.calls[nextCall:]) || failed; !c.spill(w) {
				connected = c.flush(w)
				c.replies.releaseSent()
			}
		}
	}
	answerBefore := func(call int) {
		for ; len(queue) > 0 && queue[0].before == call; queue = queue[1:] {
			c.answerDeferred(w, &queue[0], failed)
			sendIfFull(call)
		}
	}
	// The messages that belong to applied writes are published even if the client has gone.
	for i := 0; i < len(w.calls) && (connected || w.publishes); i++ {
		call := &w.calls[i]
		answerBefore(i)
		// A postponed call has not run yet. It runs now, after the replies before it are sent.
		if call.Postponed() && (!connected || !c.runPostponed(w, i)) {
			return false
		}
		failed = failed || w.defers && pipeline.Interrupted(w.calls[i:i+1])
		if c.replies.unwritten -= call.Reply.Bytes(); call.KeepsMessages && call.Multi == router.NoMulti {
			c.publishMessages(&call.Reply) // writeMulti merges those of a transaction with its PUBLISH commands
		}
		c.absorb(call)
		c.writeCall(w, w.topology, i)
		call.Reply = command.Reply{} // it was written: release its memory before the others are
		sendIfFull(i + 1)
	}
	answerBefore(len(w.calls))
	return connected
}

// runPostponed executes the calls from position i on that were postponed because the replies of the batch took too much
// memory. It sends the replies before them first, so that a connection holds a bounded amount. It returns false if the
// connection must end.
func (c *conn) runPostponed(w *workspace, i int) bool {
	if !c.flush(w) {
		return false
	}
	c.replies.release() // connections that waited for capacity while holding some could deadlock
	if !c.awaitPauseFor(w.calls[i:]...) {
		return false
	}
	calls, n := w.calls[i:], 1
	for n < len(calls) && calls[n].Postponed() {
		n++
	}
	c.run(w, i, i+n)
	c.holdReplies(calls, func() { c.run(w, i, len(w.calls)) })
	return true
}

// tooLarge converts a size error of the RESP parser into an error that names the exceeded limit: of arguments, the
// command, a key or a value. A negative err.Arg means the whole command. Unauthenticated clients have lower limits, so
// they get NOAUTH instead.
func (c *conn) tooLarge(err *resp.TooLargeError) *katakv.Error {
	switch {
	case c.identity.signedOut():
		return errNoAuth
	case err.Args > 0:
		return katakv.Errorf(katakv.CodeTooLarge,
			"command of %d arguments is over the limit of %d: send fewer keys at a time",
			err.Args, err.LimitArgs)
	case err.Arg < 0 && err.Bytes <= katakv.MaxCommandBytes:
		return tooLargeForMemory("command", err.Bytes, err.LimitBytes)
	case err.Arg < 0:
		return katakv.Errorf(katakv.CodeTooLarge,
			"command of %d bytes is over the limit of %d bytes: send fewer keys at a time",
			err.Bytes, err.LimitBytes)
	case err.Arg <= 1:
		return command.KeyTooLarge(err.Bytes, c.limits.MaxKeyBytes)
	default:
		return command.ValueTooLarge(err.Bytes, c.limits.MaxValueBytes)
	}
}

// writeCall writes the reply to the i-th call of the batch.
func (c *conn) writeCall(w *workspace, topology *router.Topology, i int) {
	before, result := c.outbox.Len()+w.writer.Len(), w.writer.Len()
	if call := &w.calls[i]; call.Multi != router.NoMulti {
		result = c.writeMulti(w, &call.Reply, topology)
	} else {
		c.writeAnswer(w.writer, topology, call, w.envelopes[i])
	}
	c.recordEncoded(w.writer, &w.calls[i], clientArgs(&w.calls[i]), c.outbox.Len()+w.writer.Len()-before)
	if c.shared.effects() > 0 {
		c.withhold(w.writer, result, false)
	}
}

// endCachingChoice must be called after each command but CLIENT. CLIENT CACHING applies to the next command, even a
// rejected one, or to the whole transaction that it begins.
func (c *conn) endCachingChoice() {
	if !c.transaction.open {
		c.push.EndCachingChoice()
	}
}

// endCachingChoiceAfter is endCachingChoice for a control command.
func (c *conn) endCachingChoiceAfter(spec *command.Spec) {
	if c.push.Tracking().On() && !keepsCachingChoice(spec) {
		c.endCachingChoice()
	}
}

// keepsCachingChoice reports whether CLIENT CACHING stays in effect after a command, as it does in Redis.
func keepsCachingChoice(spec *command.Spec) bool {
	name := spec.FullName()
	return strings.HasPrefix(name, "client|") && name != "client|setinfo"
}

// errMonitorKeyspace is in Redis's words, which treats a monitor as a replica.
var errMonitorKeyspace = katakv.Errorf(katakv.CodeInvalid, "Replica can't interact with the keyspace")

func usesKeyspace(spec *command.Spec) bool {
	return spec.RunsOnShards() || spec.Flags.Has(command.SpecReadOnly) || spec.Flags.Has(command.SpecWrite)
}

// holdReplies charges the calls' replies to the port's budget for unread replies, until [replyShare.release]. If the
// budget and the spool are full, a read-only batch drops its replies, waits for capacity, and is executed again.
func (c *conn) holdReplies(calls []router.Call, runAgain func()) {
	if c.reserveReplies(calls) {
		runAgain()
		c.replies.unwritten = replyMemory(calls)
	}
	// Replies that may wait for a slow client must not keep blocks of the engine's cache alive.
	if c.replies.unwritten > c.replies.small && !c.replies.excess {
		detachValues(calls)
	}
}
