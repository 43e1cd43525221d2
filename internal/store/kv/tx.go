package kv

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// tx executes commands on a shard, one after the other, also those within transactions and scripts. It implements
// [command.Tx], and passes the commands' reads to a keyReader and their writes to a keyWriter. Both charge its meter.
type tx struct {
	execution
	read  keyReader
	write keyWriter
	meter meter
	eval  *Evaluator // unless the mode is modeRead

	spooler Spooler  // nil unless the reply is spooled
	encoder *encoder // nil until a reply is encoded in memory
	// encoding is that of the operations without an [command.Operation.Encoding].
	encoding command.Encoding
	// limitsReply is set if the command is refused unless its reply can be remembered.
	limitsReply bool

	script runningScript
	// supervisor watches scripts; nil: they have fixed limits.
	supervisor command.ScriptSupervisor

	// firstCollection is memory for the first collection that an operation opens. Only execute frees it, since nested
	// commands and expiry may run while a collection is open.
	firstCollection     elements
	firstCollectionUsed bool
}

// maxOperationReplyBytes limits the values in the reply to one operation. Any single value fits, and so does the reply
// in one frame from another node.
const maxOperationReplyBytes = katakv.MaxValueBytes

var (
	// errTooMuch refuses an operation that reads more than one reply may hold.
	errTooMuch = &katakv.Error{Code: katakv.CodeTooLarge, Message: fmt.Sprintf(
		"the reply would exceed %d MiB: read fewer keys or elements at a time", maxOperationReplyBytes>>20)}
	errNoCapacity = &katakv.Error{
		Code: katakv.CodeNoRoom, Message: "not executed because its batch reached the size limit: retry it",
	}
	errLaterClock = &katakv.Error{
		Code:    katakv.CodeNotLeader,
		Message: "this replica cannot determine whether the key has expired: retry on the shard's leader",
	}
	errNoLeader = &katakv.Error{
		Code:    katakv.CodeInvalid,
		Message: "a shard status request cannot be batched: send it separately to the shard's leader",
	}
)

// bind connects the components of t for a shard. t must not be copied afterwards. d is nil if commands may only read.
func (t *tx) bind(m *ShardState, recent *Recent, d *pendingEntry) {
	t.shard, t.pending = m, d
	t.meter.verdict, t.meter.pending = &t.verdict, d
	t.read.execution, t.read.meter = &t.execution, &t.meter
	t.write.execution, t.write.eval, t.write.read, t.write.meter = &t.execution, t.eval, &t.read, &t.meter
	t.read.view.verdict, t.read.view.meta, t.read.view.pending = &t.verdict, &m.meta, d
	t.clock.meta, t.clock.pending, t.clock.needsLater = &m.meta, d, false
	t.locks.verdict, t.locks.recent, t.locks.pending = &t.verdict, recent, d
	t.read.dating.clock, t.read.dating.recent, t.read.dating.pending = &t.clock, recent, d
}

// begin resets what belongs to the previous command.
func (t *tx) begin() {
	t.read.last, t.refusal, t.read.opened, t.limitsReply, t.write.deletes = found{}, nil, false, false, false
	t.meter.begin()
	t.read.listed = nil
	t.read.dating.since, t.locks.passed = command.Version{}, txn.Reservation{}
}

// execute executes a command and ignores its request id.
func (t *tx) execute(op *command.Operation) command.Reply {
	t.begin()
	t.firstCollectionUsed = false
	return t.run(op)
}

// run executes one operation and returns its reply: it checks admission, calls the command's function, and enforces the
// size limits. If the operation is refused at any point, its writes are rolled back and the refusal is the reply. The
// caller must have called begin.
func (t *tx) run(op *command.Operation) command.Reply {
	if op.AsksLeader() {
		return command.ErrorReply(errNoLeader)
	}
	t.database, t.op = op.DB, op
	t.meter.limitTo(t.shard.Memory, op, t.mode != modeRead && t.eval.request.DefersLongReads)
	// A savepoint has a cost, so it is made only if the command may be refused after a write: one of several keys may
	// be damaged, the entry may overflow, or a key may be locked, reserved or backlogged. Other commands on strings
	// change little more than the largest value, which always fits into a small entry.
	if e := t.eval; t.mode != modeRead && (op.NumKeys() > 1 || e.pending.bytes > smallEntryBytes ||
		len(t.locks.held()) > 0 || e.HasReservations() || e.backpressure.indexed != nil) {
		t.write.allowRollback()
	}
	reply := command.Reply{Kind: command.ReplyError, Err: t.write.mayExecute(op)}
	switch {
	case reply.Err != nil:
	case t.spooler != nil:
		reply = spoolSink{t}.callSpooled(op)
	case t.write.readsCached(op):
		t.write.allowRollback()
		t.write.withCached(func() { reply = t.call(op) })
	case t.write.mayEnterDiskMode(op):
		t.write.allowRollback()
		t.write.withLoader(func() { reply = t.call(op) })
	default:
		reply = t.call(op)
	}
	t.read.recordAccess(op)
	t.op = nil // so that its memory can be freed before the next command
	t.addMissEvents(op)
	if t.read.opened {
		t.meter.addToReply(bytesOf(&reply))
	}
	if t.limitsReply &&
		(!fitsStoredReply(&reply) || t.read.opened && bytesOf(&reply) > katakv.MaxRememberedReplyBytes) {
		t.refuse(errLargeReply)
	}
	if t.mode != modeRead && t.eval.undoable {
		t.write.endSavepoint(tooLargeError(op))
	}
	t.meter.used += t.meter.own
	if t.refusal != nil {
		return command.ErrorReply(t.refusal)
	}
	t.meter.heldBefore += t.meter.held
	// A read of several shards also needs the range of versions in which this reply is valid.
	if op.Dated {
		return command.DatedReply(reply, t.read.dating.since, t.read.dating.settled())
	}
	return reply
}

// MaxValueBytes implements [command.Tx].
func (t *tx) MaxValueBytes() int { return t.eval.settings.MaxValueBytes }

// BloomDefaults implements [command.Tx].
func (t *tx) BloomDefaults() placement.BloomDefaults { return t.eval.settings.Bloom }
