package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
)

// errDatabaseFull refuses writes in Redis's words.
var errDatabaseFull = &katakv.Error{
	Code: katakv.CodeFull, Message: "command not allowed when used memory > 'maxmemory'.",
}

// mayExecute is the admission check before a command runs. It returns an error if the shard accepts no writes, the disk
// is nearly full, the command would change a CDC stream, or the database is over its size limit. Otherwise it returns
// nil.
func (kw *keyWriter) mayExecute(op *command.Operation) *katakv.Error {
	if kw.mode == modeRead {
		return nil
	}
	e := kw.eval
	if kw.mode == modeSandbox {
		// A sandbox does not know the state of the shards. Demands records which of these checks apply to the command,
		// and the shards repeat them when the results are committed.
		kw.sandbox.Demands.add(op)
	}
	// pending.trial is set while a committed cross-shard transaction is applied, which must not be refused any more.
	if e.request.WriteRefusal != nil && e.pending.trial == nil && op.DeclaresWrites() {
		kw.refuse(e.request.WriteRefusal) // also the transaction or script that contains the command
		return e.request.WriteRefusal
	}
	if e.settings.Shortage != nil && e.pending.trial == nil {
		if err := kw.mayUseReserve(op); err != nil {
			kw.refuse(err)
			return err
		}
	}
	if len(e.settings.Feeds) > 0 {
		if err := cdc.CheckFeedWrite(op, kw.database, e.settings.Feeds); err != nil {
			return err
		}
	}
	if kw.databaseFull() && op.DenyOOM() {
		return errDatabaseFull
	}
	return nil
}

// databaseFull reports whether the current command sees its database as full. A transaction participant's commands
// never do: the limit was checked before their trial, and they must have the same results when they are applied.
func (kw *keyWriter) databaseFull() bool {
	if kw.mode == modeSandbox {
		return kw.sandbox.limits.Full
	}
	l := &kw.eval.limits
	return l.exist() && !kw.locks.inParticipant && l.evictor.Full(kw.database)
}

// FeedDatabase returns the internal number of the database with the streams that the cluster fills: the one that
// clients of the plain port get as database 0.
func FeedDatabase(m *placement.Map) uint8 {
	if m.Settings.PlainDatabase0 == placement.DatabaseSingle {
		return slot.Single
	}
	return 0
}

// FeedStreams returns the Redis streams that the cluster fills with CDC events, as its setting feed-streams defines
// them.
func FeedStreams(m *placement.Map) []cdc.FeedStream {
	// The node that was asked for the setting has checked it. A later release may have allowed more.
	streams, _ := cdc.StoredFeedStreams(m.Settings.FeedStreams, FeedDatabase(m))
	return streams
}

// An entry is at most katakv.MaxEntryBytes long, or no follower could receive it. Commands may change much more than
// their own size: COPY a large value, or a script one byte in each chunk of a long string. So a command whose changes
// do not fit after those of others is rolled back, and executed in a later entry. If they would not fit into any
// entry, it is refused.

const (
	// maxChangeBytes limits what the commands of an entry change together. The rest is for the last reply that is
	// remembered under a request id, and the entry's head.
	maxChangeBytes = katakv.MaxEntryBytes - 192<<10
	// smallEntryBytes is the size up to which an entry can still hold any command on one string.
	smallEntryBytes = 256 << 10
	// largeEntryBytes is the size from which an entry takes no further command of a pipeline: larger ones would delay
	// other clients.
	largeEntryBytes = 16 << 20
	// maxSweptBytes is the size up to which an entry also deletes what has expired, and forgets requests.
	maxSweptBytes = katakv.MaxEntryBytes / 2
)

// mustFit refuses the current command if its changes make the pending Raft entry too large, or do not fit on the disk.
// If the changes would fit into an entry of their own, the refusal is errNoCapacity, and the command is executed again
// in a later entry. Otherwise the refusal is alone, which the client sees.
func (kw *keyWriter) mustFit(alone *katakv.Error) {
	kw.mustFitReserve()
	switch size, before := kw.eval.pending.bytes, kw.eval.before.bytes; {
	case size <= maxChangeBytes:
	case size-before > maxChangeBytes:
		kw.refuse(alone)
	default:
		kw.refuse(errNoCapacity)
	}
}

// A write takes at least pendingWriteBytes in lists and indexes, and entryCopies times its size: in the entry, the log
// and the engine.
const pendingWriteBytes, entryCopies = 150, 3

// sandboxCopies is how often a write in a sandbox is in memory: three times until it is a patch, and then in the two
// entries of its transaction.
const sandboxCopies = 3 + 2*entryCopies

// mustFitMemory refuses the current operation once its writes would get the node killed. Its arguments do not show how
// much it overwrites, deletes or copies. Without a savepoint, an operation writes only one string.
func (kw *keyWriter) mustFitMemory() {
	e, total, inSandbox := kw.eval, kw.meter.totalBytes, kw.mode == modeSandbox
	if inSandbox {
		total = kw.sandbox.limits.TotalBytes
	}
	if !e.undoable || total == 0 {
		return
	}
	writes, size := len(e.pending.list)-len(e.before.list), e.pending.bytes-e.before.bytes
	needed := writes*pendingWriteBytes + entryCopies*size
	if inSandbox { // a patch has its writes in a more compact form than a list
		needed = sandboxCopies * size
	}
	if needed > total && kw.refusal == nil && !kw.meter.committed() {
		kw.refuse(command.CheckMemory("command", needed, total))
	}
}
