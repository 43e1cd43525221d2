package server

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// transaction holds what a connection has collected with WATCH and MULTI for EXEC.
type transaction struct {
	sequencer interface{ TransactionEnded() }
	status    *clientStatus

	// open is set by MULTI. broken is set when a command is refused after that: EXEC then executes nothing.
	open, broken bool
	commands     []queuedCommand
	args, bytes  int  // of the commands
	memory       int  // the sum of their [command.Operation.MemoryBytes]
	writes       bool // one of the commands may change keys
	// watched has the states of the watched keys; nil: none are watched.
	watched      map[watchedKey]watchedState
	watchedBytes int
	// absent has those of them that WATCH has found absent; nil: there are none.
	absent *absentKeys
	// dirty is set once CLIENT INFO has found that a watched key has changed.
	dirty bool
}

// queuedCommand is a command between MULTI and EXEC.
type queuedCommand struct {
	spec *command.Spec
	args [][]byte
}

type watchedKey struct {
	database uint8
	key      string
}

// watchedState has the fields of [txn.Watched] that stay the same until EXEC.
type watchedState struct {
	revision katakv.Revision
	until    int64
}

const (
	// argBytes is the memory for an argument or watched key besides its bytes.
	argBytes = resp.ArgBytes
	// queuedBytes is what each place in the queue of a transaction counts for: its element, and the arguments of a
	// short command, which may fill it before the next reservation.
	queuedBytes = 64
	// maxWatchedBytes bounds the watched keys of a connection: some ten thousand, while applications watch a few.
	maxWatchedBytes = 1 << 20
	// maxTransactionArgs reserves arguments for the watched keys and their revisions, which travel in the same
	// operation.
	maxTransactionArgs = katakv.MaxCommandArgs - 3*maxWatchedBytes/argBytes
)

var (
	errInTransaction    = katakv.Errorf(katakv.CodeInvalid, "Command not allowed inside a transaction")
	errLargeTransaction = katakv.Errorf(katakv.CodeTooLarge,
		"the transaction exceeds %d MiB or %d arguments: split it into smaller ones",
		katakv.MaxCommandBytes>>20, maxTransactionArgs)
	errManyWatched = katakv.Errorf(katakv.CodeTooLarge,
		"the connection watches more than %d MiB of keys: watch fewer keys",
		maxWatchedBytes>>20)
)

// heldBytes is the memory that the transaction holds.
func (t *transaction) heldBytes() int { return t.bytes + cap(t.commands)*queuedBytes + t.watchedBytes }

// end discards the queued commands and the watched keys.
func (t *transaction) end() {
	if t.absent != nil {
		t.absent.stop()
	}
	*t = transaction{sequencer: t.sequencer, status: t.status}
	t.sequencer.TransactionEnded()
}

// isFlush reports whether the command is FLUSHDB or FLUSHALL.
func isFlush(spec *command.Spec) bool { return spec.Flags.Has(command.SpecFlushes) }

// runsOnShards reports whether EXEC sends the command to shards. The server executes the others afterwards, and reports
// the syntax errors of a flush.
func (q *queuedCommand) runsOnShards() bool {
	if isFlush(q.spec) {
		return keyspace.CheckFlush(q.args) == nil
	}
	return q.spec.AllowedInTransaction()
}

// waitsForExec reports whether a command is queued between MULTI and EXEC.
func waitsForExec(spec *command.Spec) bool { return !spec.Flags.Has(command.SpecNotQueued) }

// inTransaction handles a command after MULTI: EXEC, one that is executed at once, or one to queue.
func (r *request) inTransaction() {
	if options, ok := parseExec(r.Spec, r.Args); ok {
		r.executeTransaction(options)
		return
	}
	if !waitsForExec(r.Spec) {
		handlers[r.Spec](r)
		return
	}
	if err := r.enqueue(); err != nil {
		r.transaction.fail()
		r.Error(err)
		return
	}
	r.W.SimpleString("QUEUED")
}

// fail makes EXEC refuse the open transaction, if there is one, because a command was refused.
func (t *transaction) fail() {
	if t.open {
		t.broken, t.commands, t.args, t.bytes, t.memory = true, nil, 0, 0, 0
	}
}

// enqueue queues a command between MULTI and EXEC, or returns why it is rejected. Once the transaction has failed,
// commands are still checked but no longer stored, because EXEC will abort.
func (r *request) enqueue() *katakv.Error {
	t := r.transaction
	if err := r.checkQueued(); err != nil || t.broken {
		return err
	}
	t.args += 1 + len(r.Args)
	for _, arg := range r.Args {
		t.bytes += argBytes + len(arg)
	}
	if t.args > maxTransactionArgs || t.bytes > katakv.MaxCommandBytes {
		return errLargeTransaction
	}
	if limit := r.server.config.MaxCommandBytes; t.bytes > limit {
		return command.TooLargeForMemory(fmt.Sprintf("transaction of %d bytes", t.bytes), limit)
	}
	t.memory += (&command.Operation{Spec: r.Spec, Args: r.Args}).MemoryBytes()
	err := r.limits.checkMemory("transaction", t.memory)
	if err != nil {
		return err
	}
	t.writes = t.writes || r.Spec.Flags.Has(command.SpecWrite)
	grows := len(t.commands) == cap(t.commands)
	t.commands = append(t.commands, queuedCommand{r.Spec, r.Args})
	if grows { // one read can bring thousands of commands
		return r.reserveInput(0)
	}
	return nil
}

// checkQueued returns an error for a command that cannot be in a transaction. On the cluster port it also redirects
// commands on keys that another node leads, as Redis Cluster does. Options are checked by EXEC only, as in Redis.
func (r *request) checkQueued() *katakv.Error {
	if isFlush(r.Spec) {
		return nil
	}
	if r.Spec.Group == command.GroupSearch {
		return r.checkQueuedSearch()
	}
	// Of the commands that shards cannot run in a transaction, only control commands such as PING may be queued.
	if !r.Spec.AllowedInTransaction() {
		if r.Spec.Flags.Has(command.SpecNoMulti) || r.Spec.RunsOnShards() ||
			r.Spec.Flags.Has(command.SpecReadOnly) || r.Spec.Flags.Has(command.SpecWrite) {
			return errInTransaction
		}
		return nil
	}
	op := command.Operation{Spec: r.Spec, Args: r.Args}
	if err := r.limits.checkOperation(&op, r.Topology); err != nil || !r.server.clustered() || op.NumKeys() == 0 {
		return err
	}
	if r.routing.crossSlotOn {
		return nil
	}
	if !op.OneSlot() {
		return errCrossSlot
	}
	_, leader := r.Topology.ShardAt(op.Slot())
	if leader != r.Topology.Self && r.routing.mode(&op, nil, r.Topology) == router.Redirect {
		return &katakv.Error{Code: katakv.CodeMoved, Slot: op.Slot(), Leader: leader}
	}
	return nil
}

// multi is MULTI.
func (r *request) multi() {
	if r.transaction.open {
		r.Fail("MULTI calls can not be nested")
		return
	}
	r.transaction.open = true
	r.OK()
}

// discard is DISCARD.
func (r *request) discard() {
	if !r.transaction.open {
		r.Fail("DISCARD without MULTI")
		return
	}
	r.transaction.end()
	r.OK()
}

// unwatch is UNWATCH. Within a transaction it comes too late to change anything, as in Redis.
func (r *request) unwatch() {
	r.transaction.end()
	r.OK()
}

// watch answers WATCH key [key ...]. It reads the keys' current revisions, which EXEC later compares. Keys in several
// slots are read slot by slot, if the connection may use cross-shard transactions.
func (r *request) watch() {
	if r.transaction.open {
		r.Fail("WATCH inside MULTI is not allowed")
		return
	}
	op := txn.BeginWatch(r.Args[1:])
	op.DB = r.db.current()
	err := r.limits.checkOperation(&op, r.Topology)
	if err == nil && len(op.Args) > katakv.MaxCommandArgs {
		err = errManyWatched
	}
	calls := []router.Call{{Operation: op}}
	if err == nil && !op.OneSlot() {
		err = r.reserveInput(op.Bytes() + op.NumKeys()*unpackedBytes)
		defer r.reader.releaseAnswered()
	}
	if err == nil && !op.OneSlot() {
		if calls = revisionsBySlot(&op); !r.routing.acceptsSeveralSlots() {
			err = crossSlotError(r.server.clustered())
		}
	}
	if r.Failed(err) {
		return
	}
	t := r.transaction
	if t.watched == nil {
		t.watched = make(map[watchedKey]watchedState) // set before the read, which makes it a strong one
	}
	// The reads need no order, because EXEC validates the revisions.
	mode := r.routing.mode(&calls[0].Operation, nil, r.Topology)
	o := r.routing.options(mode, router.Unordered, envelope{}, r.Topology)
	r.submitter.runBatch(r.server.ctx, new(r.submitter.Batch(calls, &o)))
	for i := range calls {
		// If any read has failed, none of these keys is watched.
		if reply := &calls[i].Reply; reply.Kind != command.ReplyArray {
			if reply.Err != nil && pipeline.Interrupts(reply.Err) {
				r.sequencer.WatchFailed()
			}
			if len(t.watched) == 0 {
				t.watched = nil
			}
			control.WriteReply(r.W, r.server.config.Backend.Topology(), reply)
			return
		}
	}
	for i := range calls {
		for k := range calls[i].Reply.Array {
			r.watchKey(txn.Began(calls[i].Operation.Key(k), &calls[i].Reply.Array[k]))
		}
	}
	r.answerWatch()
}

// revisionsBySlot returns the reads for WATCH on keys in several slots. They need not see the same moment, because EXEC
// compares each revision.
func revisionsBySlot(op *command.Operation) []router.Call {
	groups := op.KeysBySlot()
	calls := make([]router.Call, len(groups))
	for i := range groups {
		calls[i].Operation = op.Fragment(groups[i].Keys)
	}
	return calls
}

// kataWatch is KATA WATCH key revision: like WATCH, for a revision that was read before.
func (r *request) kataWatch() {
	if r.transaction.open {
		r.Fail("WATCH inside MULTI is not allowed")
		return
	}
	seen, err := txn.ParseWatchRevision(r.Args[3])
	if err == nil {
		err = r.limits.CheckKey(r.Args[2])
	}
	if r.Failed(err) {
		return
	}
	r.watchKey(txn.Watched{Key: r.Args[2], Revision: seen})
	r.answerWatch()
}

// watchKey adds a key and its revision to the watched keys that EXEC validates. If the key is watched already, the
// first revision counts, so that a change between two WATCH commands still aborts EXEC.
func (r *request) watchKey(w txn.Watched) {
	t := r.transaction
	if t.watched == nil {
		t.watched = make(map[watchedKey]watchedState)
	}
	at := watchedKey{r.db.current(), string(w.Key)}
	if _, known := t.watched[at]; known {
		return
	}
	t.watched[at] = watchedState{w.Revision, w.Until}
	t.watchedBytes += argBytes + len(w.Key)
	// Shards remember only their latest writes, so a key's absence must be confirmed periodically.
	if w.AbsentSince != 0 {
		if t.absent == nil {
			t.absent = newAbsentKeys(r.server)
		}
		t.absent.set(at, w.AbsentSince)
	}
}

// checkWatched finds out whether a watched key has changed, by an empty transaction. Only the shards know that, and
// they do not know who watches. No transaction may be open.
func (r *request) checkWatched() {
	t := r.transaction
	if len(t.watched) == 0 || t.dirty {
		return
	}
	t.dirty = r.runTransaction(execOptions{}).Reply.Kind == command.ReplyNil
	r.status.showTransaction(t)
}

// answerWatch answers WATCH. If the watched keys exceed maxWatchedBytes, it gives all of them up and returns an error.
func (r *request) answerWatch() {
	if r.transaction.watchedBytes > maxWatchedBytes {
		r.transaction.end()
		r.Error(errManyWatched)
		return
	}
	r.OK()
}

// hasEffectNow reports whether a command outside a batch writes or publishes, and is not only queued.
func (t *transaction) hasEffectNow(spec *command.Spec) bool {
	return !t.open && spec.Flags&(command.SpecWrite|command.SpecPublishes) != 0
}
