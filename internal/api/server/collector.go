package server

import (
	"cmp"
	"errors"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/api/server/sequencer"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// collector parses the input of a connection into the next batch. It executes no data command, and never blocks.
type collector struct {
	server    *Server
	sequencer interface {
		End()
		RefusesWrites() bool
		RefusesExec() bool
	}
	stats       *statistics
	parser      *parser
	identity    *identity
	db          *databaseChoice
	routing     *routing
	transaction *transaction
	push        *pubsub.Client
	syncs       syncSharer
	responder   interface {
		answerEarly(*workspace, queuedCommand) []byte
	}
}

// collect fills an empty workspace with the next batch, and describes that.
func (c *collector) collect(w *workspace) sequencer.Batch {
	w.topology = c.server.config.Backend.Topology()
	userExists := c.identity.update(w.topology)
	if !userExists {
		control.WriteError(w.writer, w.topology, errGone)
		c.sequencer.End()
		return sequencer.Batch{}
	}
	c.identity.changed = false
	c.useSettings(w.topology)
	// A script's messages to this client must follow the script's reply.
	w.publishes = c.push.Active() && c.push.Subscribed()

	last := c.addCommands(w)

	b := sequencer.Batch{
		Commands: len(w.calls) + len(w.deferred), Calls: len(w.calls),
		HasControl: w.control != nil, Last: last, TrackedCalls: c.push.Tracking().On(), ReceivesPushes: c.push.Active(),
	}
	if b.HasControl {
		b.Commands++
		b.TrackedControl = b.TrackedCalls && c.transaction.isEndedBy(w.control, w.controlArgs)
		c.shareSyncAround(w)
	}
	if b.Calls == 0 {
		c.stats.meter.Report(&w.tally) // rejected commands, for hot keys and MONITOR
	}
	return b
}

// useSettings applies the cluster's current settings to the connection before a batch is parsed: which database is its
// database 0, and the size limit for values.
func (c *collector) useSettings(topology *router.Topology) {
	limits := c.server.config.Limits
	if topology.Map != nil {
		c.db.zero = c.server.DefaultDatabase(topology.Map)
		limits.MaxValueBytes = cmp.Or(topology.Map.Settings.MaxValueBytes, limits.MaxValueBytes)
	}
	if d := c.server.config.Directives; d != nil {
		limits.MaxValueBytes = min(limits.MaxValueBytes, d.MaxBulkBytes)
	}
	c.parser.setLimits(limits)
}

// addCommands parses buffered commands until the batch is full, or has ended at a control command or at input that is
// not RESP. It returns true if it has stopped because no complete command is left.
func (c *collector) addCommands(w *workspace) (last bool) {
	paused := c.server.pauses.Active()
	for w.control == nil && w.malformed == nil {
		if !c.parser.Pending() { // the usual end of a batch
			return true
		}
		if !w.reserveCommand() {
			return false
		}
		if paused && c.writeFollowsReads(w) {
			return false // the pause would hold back their replies too
		}
		args, err := c.parser.Next()
		switch {
		case err == nil:
			c.addCommand(w, args)
		case errors.Is(err, resp.ErrIncomplete):
			return true
		default:
			c.rejectUnparsed(w, err)
		}
	}
	return false
}

// addCommand makes a command a part of the batch, or its end, or rejects it.
func (c *collector) addCommand(w *workspace, args [][]byte) {
	spec, args, refusal := c.resolveWithDatabase(args)
	if refusal != nil && isExec(args) && len(args) > 1 {
		// An EXEC with wrong arguments still goes to its handler, because it must end the transaction.
		w.control, w.controlArgs = execSpec, args
		return
	}
	if refusal == nil {
		refusal = c.checkAllowed(spec, args, w.topology)
	}
	if refusal != nil {
		c.reject(w, args, refusal)
		return
	}
	joined := c.join(w, queuedCommand{spec, args})
	if !joined {
		// It runs once the batch is answered, so it sees the effects of all earlier commands.
		w.control, w.controlArgs = spec, args
	}
}

// resolveWithDatabase looks up a command, and returns it without the prefix KATA IN, which chooses a database for this
// command only.
func (c *collector) resolveWithDatabase(args [][]byte) (*command.Spec, [][]byte, *katakv.Error) {
	c.db.override = databaseOverride{}
	spec, refusal := c.resolve(args)
	if spec != inSpec || refusal != nil || c.transaction.open {
		return spec, args, refusal
	}
	spec, args, refusal = c.db.parseIn(args)
	if refusal != nil {
		return spec, args, refusal
	}
	return spec, args, c.checkIn()
}

// checkAllowed returns an error if the state of the node or of the connection forbids a command.
func (c *collector) checkAllowed(spec *command.Spec, args [][]byte, topology *router.Topology) *katakv.Error {
	loading := topology.Loading()
	mustWait := loading != nil && !spec.Flags.Has(command.SpecLoading)
	if mustWait && !c.transaction.isEndedBy(spec, args) {
		return loading
	}
	var refusal *katakv.Error
	if c.identity.restricted {
		refusal = c.identity.checkAccess(spec, args)
	}
	switch {
	case refusal != nil:
	case c.push.Refuses(spec):
		refusal = katakv.Errorf(katakv.CodeInvalid, "Can't execute '%s': "+
			"only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context", spec.FullName())
	case c.push.Monitoring() && usesKeyspace(spec):
		refusal = errMonitorKeyspace
	default:
		return nil
	}
	return c.transaction.abortIfExec(spec, args, refusal)
}

// errMonitorKeyspace is in Redis's words, which treats a monitor as a replica.
var errMonitorKeyspace = katakv.Errorf(katakv.CodeInvalid, "Replica can't interact with the keyspace")

func usesKeyspace(spec *command.Spec) bool {
	return spec.RunsOnShards() || spec.Flags.Has(command.SpecReadOnly) || spec.Flags.Has(command.SpecWrite)
}

// join adds an allowed command to the batch. It returns false if the command must end the batch instead.
func (c *collector) join(w *workspace, q queuedCommand) bool {
	switch {
	case c.transaction.open: // a handler queues it
		return false
	case q.spec == multiSpec:
		return c.addMulti(w)
	case handlers[q.spec] != nil:
		return c.deferControl(w, q)
	case isRangeWith(q):
		return false
	}
	return c.addCall(w, q)
}

// addCall adds a data command, or its error, to the batch. It returns false if the command must be executed alone: it
// may wait for elements, reads streams in several slots, or copies a key to another database.
func (c *collector) addCall(w *workspace, q queuedCommand) bool {
	op, err := q.spec.Operation(q.args)
	op.DB = c.db.current()
	if err == nil {
		err = c.check(&op, w.topology)
	}
	var e envelope
	if err == nil {
		e, err = w.parseEnvelope(q.spec, q.args, w.topology)
	}
	if err != nil {
		c.reject(w, q.args, err)
		c.stats.pickQueued(&w.tally, c.db, dispatch.NoCall, q) // hot keys and MONITOR sample a rejected command too
		return true
	}
	// This setting gives up atomicity across shards for commands that can be divided.
	if isDivisible(&op) && w.topology.Map.Settings.MultiKeyCommands == placement.MultiKeyPerShard {
		op.PerShard = op.PerShard || !op.OneSlot()
	}
	if mayBlock(&op) || c.copiesElsewhere(&op) {
		w.unbatched = &unbatched{op, e}
		return false
	}
	c.stats.meter.PickCall(&w.tally, &op, q.args, len(w.calls)) // samples it for hot keys and MONITOR
	// OBJECT FREQ may need an estimate from other nodes after the batch has run.
	w.asksFrequency = w.asksFrequency || op.Spec == frequencySpec
	w.add(&op, e).Tracked = c.push.TracksReads()
	endCachingChoice(c.push, c.transaction)
	return true
}

// check returns an error if an operation exceeds a limit, or has keys in slots that the connection cannot combine.
func (c *collector) check(op *command.Operation, topology *router.Topology) *katakv.Error {
	err := c.parser.limits.checkOperation(op, topology)
	if err != nil {
		return err
	}
	return c.routing.checkSlots(op)
}

// reject adds an error to the batch, in the place of a command.
func (c *collector) reject(w *workspace, args [][]byte, err *katakv.Error) {
	c.server.recorder.CountRejected(args, err)
	c.stats.recordRefusal(specOf(args), err)
	endCachingChoice(c.push, c.transaction)
	w.deferred = append(w.deferred, deferred{before: len(w.calls), err: err})
}

// rejectUnparsed handles an error of the parser. That skips a command which is too large, and keeps only its name. Any
// other error ends the batch, and the connection.
func (c *collector) rejectUnparsed(w *workspace, err error) {
	skipped, ok := errors.AsType[*resp.TooLargeError](err)
	if !ok {
		w.malformed = err
		return
	}
	c.reject(w, [][]byte{[]byte(skipped.Name)}, c.parser.tooLarge(skipped))
}

// writeFollowsReads reports whether the next command may be the first write of a batch that has other commands.
func (c *collector) writeFollowsReads(w *workspace) bool {
	onlyReads := len(w.calls)+len(w.deferred) > 0 && !w.writes
	if !onlyReads {
		return false
	}
	found, _ := c.findWrite(1)
	return found
}

// findWrite looks for a write among the next commands, at most limit, and consumes none. pending is set if it has found
// none, and input is left that it has not examined.
func (c *collector) findWrite(limit int) (found, pending bool) { return c.find(limit, mayWrite) }

// find is findWrite for the commands that wanted selects.
func (c *collector) find(limit int, wanted func(*command.Spec) bool) (found, pending bool) {
	defer c.parser.Rewind(c.parser.Bookmark())
	for range limit {
		args := c.parser.Lookahead()
		if args == nil {
			break
		}
		spec, refusal := c.resolve(args)
		if refusal == nil && wanted(spec) {
			return true, false
		}
	}
	return false, c.parser.Pending()
}

// specOf returns the command that a rejected request names, without prefixes such as KATA ONCE, or nil.
func specOf(args [][]byte) *command.Spec {
	if spec, err := command.Resolve(args); err == nil {
		return withoutPrefixes(spec, args, 0).Spec
	}
	spec, _ := command.Lookup(args[0])
	return spec
}
