package kv

import (
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/lookahead"
)

// requestTable stores the replies to requests with an id, and deletes them after their retention time.
type requestTable struct {
	*view
	shard  katakv.ShardID
	budget RequestBudget
	lead   lookahead.Lead
}

// discard forgets what is stored under an id, if anything, so that the id can be used again.
func (q *requestTable) discard(id layout.RequestID) {
	if old, found := q.remembered(id); found {
		q.forget(id, old.Until)
	}
}

// rememberReply stores the reply to a request under its id, for retries, until the request's retention time ends.
func (q *requestTable) rememberReply(
	id layout.RequestID, idempotent *command.Idempotent, fingerprint uint64, reply *command.Reply,
) {
	d := q.pending
	q.remember(id, &layout.Request{
		Until: q.endOfRetention(idempotent.Retention), Made: d.state.Clock, Index: d.index,
		Fingerprint: fingerprint, Reply: *reply,
	})
}

// endOfRetention returns until when a request that is executed now is remembered: at least beyond this entry.
func (q *requestTable) endOfRetention(retention time.Duration) int64 {
	return q.pending.state.Clock + max(retention.Milliseconds(), 1)
}

// remember stores a request and its reply under the request id, and adds its size to the table's. It also writes a
// forget key, an index entry ordered by the end of retention, by which the sweep finds the request to delete it.
func (q *requestTable) remember(id layout.RequestID, r *layout.Request) {
	key, forget, data := id.Key(), id.ForgetKey(r.Until), layout.EncodeRequest(r)
	invariant.Check(len(data) <= layout.RequestHeaderBytes+maxEncodedReplyBytes,
		"%d bytes of a reply to remember", len(data))
	cost := id.Cost(len(data))
	// Invariant: a request has exactly one forget key, and Remembered is the sum of the costs in those keys. An older
	// record under the same id must be forgotten first, or its forget key would delete this one early.
	q.pending.set(key, data)
	q.pending.set(forget, layout.EncodeCost(cost))
	q.pending.state.Remembered += cost
}

// forget deletes a stored request and its forget key, the index entry for the end of its retention at until, and
// subtracts the request's size from the table's. It returns false if a proposed entry, which is not applied yet, has
// deleted the request already.
func (q *requestTable) forget(id layout.RequestID, until int64) bool {
	key := id.ForgetKey(until)
	value, found := q.raw(key)
	if !found {
		return false
	}
	cost, err := layout.DecodeCost(value)
	q.fail(err, fmt.Sprintf("forget request %q", id.ID))
	q.pending.delete(id.Key())
	q.pending.delete(key)
	q.pending.state.Remembered -= cost
	invariant.Check(q.pending.state.Remembered >= 0,
		"%v remembers %d bytes of requests", q.shard, q.pending.state.Remembered)
	return true
}

// hasCapacityFor reports whether the table can store a reply for a client that did not ask for that: the client gave no
// id, or has waited for elements. Such a command is not refused if its reply does not fit.
func (q *requestTable) hasCapacityFor(reply *command.Reply) bool {
	if reply.Spooled().Bytes > 0 { // it is in the spool of this node, and can be claimed only once
		return false
	}
	size := reply.Bytes()
	return size <= smallReplyBytes ||
		size <= katakv.MaxRememberedReplyBytes && q.pending.state.Remembered < q.budget.forOwnReplies()
}

// sweepDue reports whether the pending entry should delete forgotten requests.
func (q *requestTable) sweepDue() bool {
	s := &q.pending.state
	return s.Remembered > 0 && q.meta.Slots != nil && s.Clock >= s.SweepAt
}

// sweep deletes stored requests whose retention has ended, for up to so many steps. It continues a round through the
// slots at SweepSlot, which is replicated with the entry. At the end of a round it schedules the next one.
func (q *requestTable) sweep(steps int) {
	s := &q.pending.state
	q.lead.Use(steps)
	for q.maySweep(steps) {
		if !q.sweepHalf(&steps) {
			continue
		}
		// A round has two halves: database 0, and then the other databases, for which SweepSlot is offset by SlotCount.
		if s.SweepSlot < katakv.SlotCount {
			s.SweepSlot = katakv.SlotCount
			continue
		}
		s.SweepSlot, s.SweepAt = 0, s.Clock+sweepInterval
		return
	}
}

// sweepHalf deletes stored requests whose retention has ended, from the cursor SweepSlot on, and subtracts its work
// from *steps. It returns true at the end of a half of the round: the slots of database 0, or those of the other
// databases, for which the cursor is offset by SlotCount.
func (q *requestTable) sweepHalf(steps *int) (done bool) {
	within, half := q.unswept(), q.half()
	err := engine.ShareScans(q.reader, within, func(scan engine.ScanFunc) {
		// Behind the last slot of database 0, the cursor is already in the second half.
		for !done && q.maySweep(*steps) && q.half() == half {
			done = q.sweepFrom(scan, steps)
		}
	})
	q.fail(err, "look for requests to forget")
	return done
}

func (q *requestTable) maySweep(steps int) bool {
	return steps > 0 && q.failure == nil && q.pending.bytes <= maxSweptBytes
}

// half returns the offset of the half of the round that the cursor is in.
func (q *requestTable) half() katakv.Slot {
	if q.pending.state.SweepSlot >= katakv.SlotCount {
		return katakv.SlotCount
	}
	return 0
}

// unswept returns the keys from the cursor to the end of its half of the round, or the zero span if there are none.
func (q *requestTable) unswept() engine.Span {
	prefix, slots := byte(layout.PrefixForget), *q.meta.Slots
	if q.half() != 0 {
		prefix -= layout.Capital
	}
	slots.First = max(slots.First, q.pending.state.SweepSlot-q.half())
	if slots.First > slots.Last {
		return engine.Span{}
	}
	return layout.SlotSpan(prefix, slots)
}

// sweepFrom is one scan of sweepHalf. It stops at the first request that is still retained, or when the steps run out,
// and advances the cursor.
func (q *requestTable) sweepFrom(scan engine.ScanFunc, steps *int) (done bool) {
	s := &q.pending.state
	span, half := q.unswept(), q.half()
	if span.End == nil {
		return true
	}
	done = true
	err := scan(span, func(key, _ []byte) bool {
		id, until, err := layout.SplitForgetKey(key)
		q.fail(err, "look for requests to forget")
		if err != nil || *steps == 0 {
			done, s.SweepSlot = false, half+id.Slot
			return false
		}
		// A slot's forget keys are ordered by time, so the rest of this slot is still retained too.
		if until > s.Clock {
			*steps--
			done, s.SweepSlot = false, half+id.Slot+1
			return false
		}
		id.ID = append([]byte(nil), id.ID...)
		// A request that an unapplied entry has deleted costs no step. Otherwise a leader far ahead of its engine would
		// spend all steps on such requests, and make no progress.
		if q.forget(id, until) {
			*steps--
		}
		return q.failure == nil
	})
	q.fail(err, "look for requests to forget")
	return done
}
