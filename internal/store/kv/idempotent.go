package kv

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/rollback"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Operations with a request id are idempotent. The entry with the effects of an operation also stores its reply, which
// answers retries until the shard's clock reaches the end of the retention time. After that the request counts as
// forgotten. Its bytes are deleted later, a few with each entry: the leader goes through the slots in rounds, and each
// entry continues where the one before has stopped.
const (
	// sweepInterval is the time between two rounds through the slots, in milliseconds. A round reads from each slot
	// that remembers a request: in the worst case 16,384 reads.
	sweepInterval = 10_000
	// sweepSteps is how many slots and requests an entry looks at, and sweepStepsPerOperation how many more for each of
	// its operations. So a shard forgets requests faster than clients can add them.
	sweepSteps             = 16
	sweepStepsPerOperation = 2
)

var (
	errOtherRequest = &katakv.Error{Code: katakv.CodeReused, Message: "this request id was used for another command: " +
		"nothing was changed; choose a new id for each command"}
	errManySlots = &katakv.Error{
		Code: katakv.CodeInvalid, Message: "the keys of the request are in different slots: use a common hash tag",
	}
	errFull = &katakv.Error{Code: katakv.CodeTryAgain, Message: "the shard's request id table is full: " +
		"retry after older ids have expired, or use a shorter retention"}
	errLargeReply = &katakv.Error{Code: katakv.CodeTooLarge, Message: fmt.Sprintf(
		"the value to be answered is over %d KiB, "+
			"more than is remembered with a request id: nothing was changed; "+
			"take fewer elements, or write without asking for the old value",
		katakv.MaxRememberedReplyBytes>>10)}
)

const (
	// timeoutReplyBytes bounds what is remembered for a blocked client that has timed out.
	timeoutReplyBytes = 1 << 10
	// smallReplyBytes is the size of the replies that are remembered even if the table is half full.
	smallReplyBytes = 256
)

// executeIdempotent executes an operation with a request id, or returns the stored reply if it was executed before.
func (e *Evaluator) executeIdempotent(op *command.Operation) command.Reply {
	t, d := &e.tx, &e.pending
	e.request.recalled = false
	t.begin()
	// A stored reply moves with its slot. That none is found here says nothing unless the shard owns the slot.
	if refusal := e.shard.checkSlots(op); refusal != nil {
		return command.ErrorReply(refusal)
	}
	if !op.AnySlot && !op.OneSlot() {
		return command.ErrorReply(errManySlots)
	}
	id := layout.RequestID{Database: op.DB, Slot: op.Slot(), ID: op.Idempotent.ID}
	seq, known, found := t.write.lookUpRequest(op, id)
	if t.refusal == errNotCached {
		return command.ErrorReply(errNotCached)
	}
	// A later request of the sequence has overwritten the reply to this one. This may be a delayed duplicate of a
	// request that was executed, so it must not run.
	if seq.released() {
		return command.ErrorReply(command.ErrReleasedRequest)
	}
	isVacant := known.RolledBack() && known.YieldsTo(txn.DigestOf(op))
	if found && d.state.Clock < known.Until && !isVacant {
		if !known.IsOf(op) {
			return command.ErrorReply(errOtherRequest)
		}
		e.request.recalled = true
		if op.Idempotent.FromNode() && op.Idempotent.MayHaveOtherAttempts() {
			// This reply may be lost as well: remember it for longer.
			e.requests.forget(id, known.Until)
			known.Until = d.state.Clock + op.Idempotent.Retention.Milliseconds()
			e.requests.remember(id, &known)
		}
		return known.Reply
	}
	if found {
		e.requests.forget(id, known.Until)
	}
	// own means that the write is not refused for the size of its reply: the client knows of no id, or has waited for
	// elements. A full table refuses new requests, since dropping old ones would let their retries run again.
	own, most := op.Wait != nil || op.Idempotent.FromNode(), e.requests.budget.forClient(&seq)
	if op.Idempotent.FromNode() {
		most = e.requests.budget.forNodes()
	}
	if d.state.Remembered >= most {
		return command.ErrorReply(errFull)
	}
	if !own {
		t.limitsReply = true
		t.write.allowRollback() // the size of the reply is known only after the writes
	}
	before, position := d.changes, d.position
	reply := t.run(op)
	if t.refusal == errLargeReply { // its writes are rolled back, and use up no revisions either
		d.position = position
	}
	if t.failure != nil || !isFinal(&reply, op.Idempotent) {
		return reply
	}
	if op.AnySlot && reply.LacksSlots() && !op.Idempotent.FromNode() { // a workspace executes it under the same id
		return reply
	}
	if op.Wait != nil && reply.NoElements() { // the client may keep waiting: see Evaluator.RememberTimeout
		return reply
	}
	// An operation that has changed nothing may be executed again, unless a late retry could then change something
	// after the client got this reply, or after later commands of the same pipeline.
	if own && d.changes == before && !op.Idempotent.MayHaveOtherAttempts() {
		return reply
	}
	// Invariant: the reply is stored by the entry that has the operation's effects. So a retry finds both or neither,
	// whichever leader it reaches. A reply that is too large is replaced by an error: a retry must still not run.
	kept := reply
	if own && !e.requests.hasCapacityFor(&reply) {
		kept = command.ErrorReply(command.ErrLostReply)
	}
	e.requests.store(&seq, op.Idempotent, slotReply(id, fingerprintWith(op, &kept), &kept))
	return reply
}

// fingerprintWith returns the fingerprint that is stored with the reply to an operation.
func fingerprintWith(op *command.Operation, reply *command.Reply) uint64 {
	if rollback.Is(reply.Err) {
		return txn.DigestOf(op)
	}
	return layout.Fingerprint(op)
}

// lookUpRequest returns the sequence of an operation's request id, and what is stored about the request. That includes
// pending and proposed entries, so it also finds a first attempt that is not committed yet.
func (kw *keyWriter) lookUpRequest(
	op *command.Operation, id layout.RequestID,
) (seq sequence, r layout.Request, found bool) {
	lookUp := func() {
		seq = kw.read.view.sequenceOf(id.ID)
		r, found = kw.read.view.recall(&seq, id)
	}
	if kw.readsCached(op) {
		kw.withCached(lookUp)
	} else {
		lookUp()
	}
	return seq, r, found
}

func slotReply(id layout.RequestID, fingerprint uint64, reply *command.Reply) layout.SlotReply {
	return layout.SlotReply{Database: id.Database, Slot: id.Slot, Fingerprint: fingerprint, Reply: *reply}
}

// maxEncodedReplyBytes limits a remembered reply: its values, and as much again for numbers, errors and lengths.
const maxEncodedReplyBytes = 2 * katakv.MaxRememberedReplyBytes

// fitsStoredReply reports whether a reply is small enough to be remembered. What the command has read for it does not
// count. Only a large reply is encoded to find out.
func fitsStoredReply(reply *command.Reply) bool {
	return valueBytes(reply) <= katakv.MaxRememberedReplyBytes &&
		(reply.Bytes() <= maxEncodedReplyBytes || len(command.AppendReply(nil, reply)) <= maxEncodedReplyBytes)
}

// tooManyReplies reports whether the replies of a transaction are too many to be remembered, whatever their values.
func tooManyReplies(replies []command.Reply) bool {
	size := 0
	for i := range replies {
		size += overheadBytes(&replies[i])
	}
	return size > katakv.MaxRememberedReplyBytes
}

// RememberTimeout must be called when the client of a waiting operation with a request id is told that it has timed
// out. The operation must just have been executed. reply is then remembered, so that a late retry does not take an
// element that comes later.
func (e *Evaluator) RememberTimeout(op *command.Operation, reply *command.Reply) {
	if !op.Idempotent.MayHaveOtherAttempts() || e.pending.state.Remembered > e.requests.budget.forTimeouts() {
		return
	}
	id := layout.RequestID{Database: op.DB, Slot: op.Slot(), ID: op.Idempotent.ID}
	seq := e.tx.read.view.sequenceOf(id.ID)
	e.requests.store(&seq, op.Idempotent, slotReply(id, layout.Fingerprint(op), reply))
}

// isFinal reports whether a reply is final, so that it is remembered. Most errors are final, or else a retry could
// succeed after the client was told of the failure. Errors that ask the client to try again are not.
func isFinal(reply *command.Reply, idempotent *command.Idempotent) bool {
	if reply.Kind != command.ReplyError {
		return true
	}
	switch reply.Err.Code {
	case katakv.CodeNotLeader, katakv.CodeTryAgain, katakv.CodeNoRoom, katakv.CodeNoScript:
		return false
	case katakv.CodeClosed, katakv.CodeReadOnly:
		// A client's retry must succeed once the shard accepts writes again. A node's retry must not: it repeats a
		// whole pipeline, and the write would take effect after later scripts whose replies are remembered.
		return idempotent.FromNode()
	}
	return true
}

// errKnownRequest refuses the second of two attempts to remember the same request. Nobody sees it: the node looks for
// the remembered reply then.
var errKnownRequest = katakv.Errorf(katakv.CodeReused, "another attempt has already executed this request")

// Recall implements [txn.Shard]. It looks up the stored reply to a cross-shard request in the slot of key, so that a
// retry is not executed again. It returns that reply as the only element of an array, or nil if the request has not
// been executed. An id that was used for other commands (another fingerprint), or that a later request of its sequence
// has superseded, yields an error.
func (it internodeTx) Recall(key []byte, r *txn.Remembered) command.Reply {
	t := it.tx
	s := slot.In(t.database, key)
	if !t.read.mayUse(s, key) { // a transaction that has locked the key may be about to remember the request
		return command.Reply{}
	}
	seq := t.read.view.sequenceOf(r.ID)
	known, found := t.read.view.recall(&seq, layout.RequestID{Database: t.database, Slot: s, ID: r.ID})
	found = found && !known.YieldsTo(r.Digest)
	switch {
	case seq.released():
		return command.ErrorReply(command.ErrReleasedRequest)
	// A stored LacksSlots error only says that the shard could not execute the request alone. Nothing was changed then.
	case !found || known.Reply.LacksSlots():
		return command.Reply{}
	case !known.RolledBack() && known.Fingerprint != r.Fingerprint:
		return command.ErrorReply(errOtherRequest)
	}
	return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{known.Reply}}
}

// Remember implements [txn.Shard]. It stores the reply to a cross-shard request under its request id, in the slot of
// key, so that retries are not executed again. It refuses the command if another attempt has stored a reply already.
// The trial run that prepares a transaction participant only checks that the reply can be stored.
func (it internodeTx) Remember(key []byte, r *txn.Remembered) {
	t := it.tx
	if !t.write.mayWrite(key) {
		return
	}
	e := t.eval
	d, id := &e.pending, layout.RequestID{Database: t.database, Slot: slot.In(t.database, key), ID: r.ID}
	seq := t.read.view.sequenceOf(id.ID)
	known, found := t.read.view.recall(&seq, id)
	// A stored LacksSlots error only says that the shard has tried the request alone.
	isVacant := known.Reply.LacksSlots() || known.YieldsTo(r.Digest)
	// These checks refuse only before the commit. Once a transaction is committed, every participant must apply it,
	// even if the table has filled up since.
	if d.trial == nil {
		switch {
		case seq.released():
			t.refuse(errKnownRequest)
		case found && d.state.Clock < known.Until && !isVacant:
			t.refuse(errKnownRequest)
		case !fitsStoredReply(&r.Reply):
			t.refuse(errLargeReply)
		case d.state.Remembered >= e.requests.budget.forClient(&seq):
			t.refuse(errFull)
		}
		if t.refusal != nil || t.locks.inParticipant {
			return
		}
	}
	if found {
		e.requests.forget(id, known.Until)
	}
	fingerprint := r.Fingerprint
	if rollback.Is(r.Reply.Err) {
		fingerprint = r.Digest
	}
	e.requests.store(&seq, &r.Idempotent, slotReply(id, fingerprint, &r.Reply))
}

// Fingerprint returns a checksum of commands that take effect together, to detect that a client uses one request id for
// different ones. For a single command it is the one that a shard remembers.
func Fingerprint(commands []command.Operation) uint64 {
	sum := layout.Fingerprint(&commands[0])
	for i := range commands[1:] {
		sum = sum*fingerprintStep + layout.Fingerprint(&commands[1+i])
	}
	return sum
}

// fingerprintStep makes the order of commands count.
const fingerprintStep = 1099511628211
