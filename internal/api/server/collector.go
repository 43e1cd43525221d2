package server

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/api/server/session"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// collector parses the input of a connection into the next batch. It executes no data command, and never blocks.
type collector struct{ *conn }

// collectBatch performs [session.Collect].
func (c collector) collectBatch() {
	w, topology := c.w, c.server.config.Backend.Topology()
	w.topology = topology
	// A script's messages to this client must follow the script's reply.
	w.publishes = c.push.Active() && c.push.Subscribed()
	if !c.identity.current(topology) && !c.refreshIdentity(topology.Map) {
		control.WriteError(w.writer, topology, errGone)
		c.session.End()
		c.session.Collected(session.Batch{})
		return
	}
	c.useSettings(topology)
	c.identity.changed = false
	last, malformed := c.collect(topology)
	w.malformed, w.until = malformed, len(w.calls)
	b := session.Batch{
		Commands: len(w.calls) + len(w.deferred), HasCalls: len(w.calls) > 0, HasControl: w.control != nil,
		Last: last, TrackedCalls: c.push.Tracking().On(),
	}
	if b.HasControl {
		b.Commands++
		b.TrackedControl = b.TrackedCalls && c.endsTransaction(w.control, w.controlArgs)
		c.shareSyncAround()
	}
	if !b.HasCalls {
		c.meter.Report(&w.tally) // rejected commands, for hot keys and MONITOR
	}
	c.session.Collected(b)
	w.candidate = candidate{
		calls: w.calls, writes: w.writes, passesSuspension: !w.writes && c.session.HasOneBatch(), reportsClose: true,
	}
}

func (c collector) rejectCommand(args [][]byte, err *katakv.Error) {
	c.server.recorder.CountRejected(args, err)
	c.recordRefusal(c.specOf(args), err)
	c.endCachingChoice()
	c.w.deferred = append(c.w.deferred, deferred{before: len(c.w.calls), err: err})
}

// rejectResolved is rejectCommand for a command that may be EXEC.
func (c collector) rejectResolved(spec *command.Spec, args [][]byte, err *katakv.Error) {
	c.rejectCommand(args, c.abortIfExec(spec, args, err))
}

// collect parses buffered commands into a batch of data commands, and records an error for each command that it
// rejects. A control command, which the server answers itself, ends the batch and is left in w.control. collect reports
// whether all complete commands were read. An error means that the input is not valid RESP, and the connection must
// end.
func (c collector) collect(topology *router.Topology) (last bool, malformed error) {
	w := c.w
	paused := c.server.pauses.active()
	for !w.full() {
		if !c.parser.Pending() { // the usual end of a batch
			return true, nil
		}
		if paused && c.writeFollowsReads() {
			break // the pause would hold back their replies too
		}
		args, err := c.parser.Next()
		if err != nil {
			if errors.Is(err, resp.ErrIncomplete) {
				return true, nil
			}
			if tooLarge, ok := errors.AsType[*resp.TooLargeError](err); ok {
				c.rejectTooLarge(tooLarge)
				continue
			}
			return false, err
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
			return false, nil
		case refusal != nil:
			c.rejectCommand(args, refusal)
		case topology.Map == nil && !spec.Flags.Has(command.SpecLoading) && !c.endsTransaction(spec, args):
			c.rejectCommand(args, router.ErrNoCluster)
		case c.identity.restricted && c.denies(spec, args): // denies has written the error
		case c.push.Refuses(spec):
			c.rejectResolved(spec, args, katakv.Errorf(katakv.CodeInvalid, "Can't execute '%s': "+
				"only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET "+
				"are allowed in this context", spec.FullName()))
		case c.push.Monitoring() && usesKeyspace(spec):
			c.rejectResolved(spec, args, errMonitorKeyspace)
		case spec == multiSpec && c.addMulti(topology): // the whole transaction has joined the batch as one call
		case c.deferControl(queuedCommand{spec, args}, topology):
		// The batch ends before a command that cannot join it. That command runs only after execute has finished the
		// batch, so it sees the effects of all earlier commands, and its reply follows theirs.
		case handlers[spec] != nil || c.transaction.open || !c.addCall(spec, args, topology):
			w.control, w.controlArgs = spec, args
			return false, nil
		}
	}
	return false, nil
}

// writeFollowsReads reports whether the next command may be the first write of a batch that has other commands.
func (c collector) writeFollowsReads() bool {
	onlyReads := len(c.w.calls)+len(c.w.deferred) > 0 && !c.w.writes
	if !onlyReads {
		return false
	}
	found, _ := c.findWrite(1)
	return found
}

// findWrite looks for a write among the next commands, at most limit, and consumes none. pending is set if it has found
// none, and input is left that it has not examined.
func (c collector) findWrite(limit int) (found, pending bool) {
	defer c.parser.Rewind(c.parser.Bookmark())
	for range limit {
		args := c.parser.Lookahead()
		if args == nil {
			break
		}
		spec, refusal := c.resolve(args)
		if refusal == nil && mayWrite(spec) {
			return true, false
		}
	}
	return false, c.parser.Pending()
}

// addCall adds a data command to the batch. It returns false if the command must be executed alone: it may wait for
// elements, reads streams in several slots, or copies a key to another database.
func (c collector) addCall(spec *command.Spec, args [][]byte, topology *router.Topology) bool {
	w := c.w
	op, err := c.parse(spec, args, topology)
	var e envelope
	if err == nil {
		e, err = w.parseEnvelope(spec, args, topology)
	}
	if err != nil {
		c.rejectCommand(args, err)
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
	w.add(&op, e).Tracked = c.push.TracksReads()
	c.endCachingChoice() // CLIENT CACHING applies to one command only
	return true
}

var errCrossSlotIdempotent = katakv.Errorf(katakv.CodeCrossSlot, "with a request id, the keys of a blocking command "+
	"or of XREADGROUP must be in one slot: give them one hash tag, or send the command without KATA ONCE")

// parse turns a data command into an operation with the connection's database, and checks it against the
// size limits and the feature level. Keys in several slots are a CROSSSLOT error, unless this connection may run the
// command in fragments (as MGET), as a cross-shard transaction, or as a blocking command on several slots.
func (c collector) parse(
	spec *command.Spec, args [][]byte, topology *router.Topology,
) (command.Operation, *katakv.Error) {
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
	if err == nil && !divisible && !op.OneSlot() && !c.isAtomic(&op, topology) && !c.waitsCrossSlot(&op, topology) {
		if err = c.crossSlot(); op.Idempotent != nil && mayBlock(&op) && c.allowsCrossSlot(topology) {
			err = errCrossSlotIdempotent
		}
	}
	return op, err
}

// tooLarge converts a size error of the RESP parser into an error that names the exceeded limit: of arguments, the
// command, a key or a value. A negative err.Arg means the whole command. Unauthenticated clients have lower limits, so
// they get NOAUTH instead.
func (c collector) tooLarge(err *resp.TooLargeError) *katakv.Error {
	switch {
	case c.identity.signedOut():
		return errNoAuth
	case err.Args > 0:
		return katakv.Errorf(katakv.CodeTooLarge,
			"command of %d arguments is over the limit of %d: send fewer keys at a time",
			err.Args, err.LimitArgs)
	case err.Arg < 0 && err.Bytes <= katakv.MaxCommandBytes:
		return command.TooLargeForMemory(fmt.Sprintf("command of %d bytes", err.Bytes), err.LimitBytes)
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

// errMonitorKeyspace is in Redis's words, which treats a monitor as a replica.
var errMonitorKeyspace = katakv.Errorf(katakv.CodeInvalid, "Replica can't interact with the keyspace")

func usesKeyspace(spec *command.Spec) bool {
	return spec.RunsOnShards() || spec.Flags.Has(command.SpecReadOnly) || spec.Flags.Has(command.SpecWrite)
}

// specOf returns the command that a rejected request names, without prefixes such as KATA ONCE, or nil.
func (c collector) specOf(args [][]byte) *command.Spec {
	if spec, err := command.Resolve(args); err == nil {
		return c.withoutPrefixes(spec, args).Spec
	}
	spec, _ := command.Lookup(args[0])
	return spec
}

// rejectTooLarge rejects a command that the parser has skipped. Only its name is left.
func (c collector) rejectTooLarge(err *resp.TooLargeError) {
	c.rejectCommand([][]byte{[]byte(err.Name)}, c.tooLarge(err))
}

// denies reports whether the ACL rules forbid a command, and if so adds the error to the batch.
func (c collector) denies(spec *command.Spec, args [][]byte) bool {
	err := c.checkAccess(spec, args)
	if err == nil {
		return false
	}
	c.rejectResolved(spec, args, err)
	return true
}

// useSettings applies the cluster's current settings to the connection before a batch is parsed: which database is its
// database 0, and the size limit for values.
func (c collector) useSettings(topology *router.Topology) {
	limits := c.server.config.Limits
	if topology.Map != nil {
		c.db.zero = c.server.DefaultDatabase(topology.Map)
		limits.MaxValueBytes = cmp.Or(topology.Map.Settings.MaxValueBytes, limits.MaxValueBytes)
	}
	if d := c.server.config.Directives; d != nil {
		limits.MaxValueBytes = min(limits.MaxValueBytes, d.MaxBulkBytes)
	}
	if limits != c.limits {
		c.limits = limits
		c.parser.SetLimits(c.parserLimits())
	}
}
