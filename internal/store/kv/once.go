package kv

import (
	"encoding/binary"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Operations with a request id are executed once. The entry with the effects of an operation also stores its reply,
// which answers retries until the shard's clock reaches the end of the retention time. After that the request counts as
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
		Code: katakv.CodeInvalid, Message: "the keys of one request lie in different slots: give them one hash tag",
	}
	errFull = &katakv.Error{Code: katakv.CodeTryAgain, Message: "the shard remembers as many requests as it may: " +
		"send fewer with a request id, or wait until it has forgotten some"}
	errLargeReply = &katakv.Error{Code: katakv.CodeTooLarge, Message: fmt.Sprintf(
		"the value to be answered is over %d KiB, "+
			"more than is remembered with a request id: nothing was changed; "+
			"take fewer elements, or write without asking for the old value",
		katakv.MaxRememberedReplyBytes>>10)}
	// errLostReply is remembered in place of a reply that takes too much room.
	errLostReply = &katakv.Error{Code: katakv.CodeUnknown, Message: "it took effect, but the reply was lost, " +
		"and was too large to be remembered: read before you retry"}
)

const (
	// maxOwnBytes bounds what a shard remembers before it refuses requests whose ids come from nodes. Those are
	// forgotten so soon that hardly any load gets there.
	maxOwnBytes = katakv.MaxRememberedBytes * 3 / 2
	// vainBytes bounds what is remembered for a blocked client that has timed out. Only those use the room above
	// maxOwnBytes.
	vainBytes = 1 << 10
	// From maxOwnReplies on, the shard remembers no replies to such requests that are over smallReplyBytes, so that
	// there is room for the requests to which clients have given ids.
	maxOwnReplies   = katakv.MaxRememberedBytes / 2
	smallReplyBytes = 256
)

// once executes an operation with a request id, or returns the stored reply if it was executed before.
func (e *Evaluator) once(op *command.Operation) command.Reply {
	t, d := &e.tx, &e.draft
	e.recalled = false
	t.begin()
	if refusal := e.shard.checkSlots(op); refusal != nil {
		return command.ErrorReply(refusal)
	}
	if !op.AnySlot && !op.OneSlot() {
		return command.ErrorReply(errManySlots)
	}
	id := layout.RequestID{Database: op.DB, Slot: op.Slot(), Id: op.Once.ID}
	known, found := t.remembered(id)
	if found && d.state.Clock < known.Until {
		if !known.IsOf(op) {
			return command.ErrorReply(errOtherRequest)
		}
		e.recalled = true
		if op.Once.FromNode() && op.Once.MayHaveOtherAttempts() {
			// This reply may be lost as well: remember it for longer.
			e.forget(id, known.Until)
			known.Until = d.state.Clock + op.Once.Retention.Milliseconds()
			e.remember(id, &known)
		}
		return known.Reply
	}
	if found {
		e.forget(id, known.Until)
	}
	own, most := op.Wait != nil || op.Once.FromNode(), int64(katakv.MaxRememberedBytes)
	if op.Once.FromNode() {
		most = maxOwnBytes
	}
	if d.state.Remembered >= most {
		return command.ErrorReply(errFull)
	}
	if !own {
		t.most, t.tooMuch = katakv.MaxRememberedReplyBytes, errLargeReply
		t.allowRollback() // the size of some replies is known only after the writes
	}
	before := d.changes
	reply := t.run(op)
	if t.failure != nil || !decided(&reply, op.Once) {
		return reply
	}
	if op.AnySlot && reply.LacksSlots() && !op.Once.FromNode() { // a workspace executes it under the same id
		return reply
	}
	if op.Wait != nil && reply.NoElements() { // the client may go on waiting: see Evaluator.GivesUp
		return reply
	}
	// An operation that has changed nothing may be executed again, unless a late retry could then change something
	// after the client got this reply, or after later commands of the same pipeline.
	if own && d.changes == before && !op.Once.MayHaveOtherAttempts() {
		return reply
	}
	kept := reply
	if own && !e.hasRoomFor(&reply) {
		kept = command.ErrorReply(errLostReply)
	}
	e.rememberReply(id, op.Once, layout.Fingerprint(op), &kept)
	return reply
}

// maxEncodedReplyBytes limits a remembered reply: its values, and as much again for numbers, errors and lengths.
const maxEncodedReplyBytes = 2 * katakv.MaxRememberedReplyBytes

// fitsRequest reports whether a reply is small enough to be remembered. Only a large one is encoded to find out.
func fitsRequest(reply *command.Reply) bool {
	return reply.Bytes() <= maxEncodedReplyBytes || len(command.AppendReply(nil, reply)) <= maxEncodedReplyBytes
}

// hasRoomFor reports whether the shard may remember a reply to a client that did not ask for it. A command is not
// refused for want of room, since its client knows of no id, or has waited for elements.
func (e *Evaluator) hasRoomFor(reply *command.Reply) bool {
	size := reply.Bytes()
	return size <= smallReplyBytes ||
		size <= katakv.MaxRememberedReplyBytes && e.draft.state.Remembered < maxOwnReplies
}

// GivesUp must be called when the client of a waiting operation with a request id is told that it has waited in vain.
// The operation must just have been executed. reply is then remembered, so that a late retry does not take an element
// that comes later.
func (e *Evaluator) GivesUp(op *command.Operation, reply *command.Reply) {
	if !op.Once.MayHaveOtherAttempts() || e.draft.state.Remembered > layout.MaxMemoryBytes-vainBytes {
		return
	}
	e.rememberReply(layout.RequestID{Database: op.DB, Slot: op.Slot(), Id: op.Once.ID}, op.Once, layout.Fingerprint(op), reply)
}

// Recalled reports whether the last operation with a request id was a retry and got the stored reply.
func (e *Evaluator) Recalled() bool { return e.recalled }

func (e *Evaluator) rememberReply(id layout.RequestID, once *command.Once, fingerprint uint64, reply *command.Reply) {
	d := &e.draft
	retention := max(once.Retention.Milliseconds(), 1) // so that this entry does not forget the request at once
	e.remember(id, &layout.Request{
		Until: d.state.Clock + retention, Made: d.state.Clock, Index: d.index,
		Fingerprint: fingerprint, Reply: *reply,
	})
}

// decided reports whether a reply is final, so that it is remembered. Most errors are final: a later retry could
// succeed after the client was told of the failure. Errors that ask the client to try again are not.
func decided(reply *command.Reply, once *command.Once) bool {
	if reply.Kind != command.ReplyError {
		return true
	}
	switch reply.Err.Code {
	case katakv.CodeNotLeader, katakv.CodeTryAgain, katakv.CodeNoRoom, katakv.CodeNoScript:
		return false
	case katakv.CodeClosed, katakv.CodeReadOnly:
		// A client's retry must succeed once the shard accepts writes again. A node's retry must not: it repeats a
		// whole pipeline, and the write would take effect behind later scripts whose replies are remembered.
		return once.FromNode()
	}
	return true
}

// remembered returns the stored request with an id, even if its retention time is over.
func (t *tx) remembered(id layout.RequestID) (r layout.Request, found bool) {
	data, found := t.raw(id.Key())
	if !found {
		return layout.Request{}, false
	}
	r, err := layout.DecodeRequest(data)
	t.fail(err, fmt.Sprintf("read request %q", id.Id))
	return r, err == nil
}

// remember adds a request to the remembered ones.
func (e *Evaluator) remember(id layout.RequestID, r *layout.Request) {
	key, forget, data := id.Key(), id.ForgetKey(r.Until), layout.EncodeRequest(r)
	invariant.Check(len(data) <= layout.RequestHeaderBytes+maxEncodedReplyBytes,
		"%d bytes of a reply to remember", len(data))
	cost := len(key) + len(data) + len(forget)
	e.draft.set(key, data)
	e.draft.set(forget, binary.AppendUvarint(nil, uint64(cost)))
	e.draft.state.Remembered += int64(cost)
}

// forget deletes a remembered request. It returns false if a proposed entry, which is not applied yet, has deleted it
// already.
func (e *Evaluator) forget(id layout.RequestID, until int64) bool {
	key := id.ForgetKey(until)
	value, found := e.tx.raw(key)
	if !found {
		return false
	}
	cost, err := layout.DecodeCost(value)
	e.tx.fail(err, fmt.Sprintf("forget request %q", id.Id))
	e.draft.delete(id.Key())
	e.draft.delete(key)
	e.draft.state.Remembered -= cost
	invariant.Check(e.draft.state.Remembered >= 0,
		"%v remembers %d bytes of requests", e.shard.shard, e.draft.state.Remembered)
	return true
}

// sweepDue reports whether the entry that is being made should delete forgotten requests.
func (e *Evaluator) sweepDue() bool {
	s := &e.draft.state
	return s.Remembered > 0 && e.shard.meta.Slots != nil && s.Clock >= s.SweepAt
}

// sweep continues the round through the slots for so many steps.
func (e *Evaluator) sweep(steps int) {
	e.tx.begin()
	s := &e.draft.state
	for steps > 0 && e.tx.failure == nil && e.draft.bytes <= maxSweptBytes {
		if !e.sweepFrom(&steps) {
			continue
		}
		if s.SweepSlot < katakv.SlotCount {
			s.SweepSlot = katakv.SlotCount
			continue
		}
		s.SweepSlot, s.SweepAt = 0, s.Clock+sweepInterval
		return
	}
}

// sweepFrom deletes the forgotten requests of the next slot that remembers any. It returns true at the end of a half of
// the round: the slots of database 0, or those of the others.
func (e *Evaluator) sweepFrom(steps *int) (done bool) {
	s, slots := &e.draft.state, *e.shard.meta.Slots
	prefix, half := byte(layout.PrefixForget), katakv.Slot(0)
	if s.SweepSlot >= katakv.SlotCount {
		prefix, half = layout.PrefixForget-layout.Capital, katakv.SlotCount
	}
	slots.First = max(slots.First, s.SweepSlot-half)
	if slots.First > slots.Last {
		return true
	}
	done = true
	err := e.tx.reader.Scan(layout.SlotSpan(prefix, slots), func(key, _ []byte) bool {
		id, until, err := layout.SplitForgetKey(key)
		e.tx.fail(err, "look for requests to forget")
		if err != nil || *steps == 0 {
			done, s.SweepSlot = false, half+id.Slot
			return false
		}
		if until > s.Clock {
			*steps--
			done, s.SweepSlot = false, half+id.Slot+1
			return false
		}
		id.Id = append([]byte(nil), id.Id...)
		// Requests that unapplied entries delete are no step, or a leader far ahead of its engine would get no further.
		if e.forget(id, until) {
			*steps--
		}
		return e.tx.failure == nil
	})
	e.tx.fail(err, "look for requests to forget")
	return done
}
