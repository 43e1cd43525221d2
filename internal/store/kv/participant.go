package kv

import (
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/locks"
)

// participant is a shard's side of the commit protocol: it prepares, applies and drops the shard's share of cross-shard
// transactions, and stores decisions.
type participant struct {
	*view
	requests  *requestTable
	execution *execution
	executor  participantExecutor
	// releases counts how often a prepared participant has released its locks.
	releases int
}

// participantExecutor executes the commands of participants.
type participantExecutor interface {
	replayPrepared(op *command.Operation, p *txn.Participant, logged *locks.Prepared) []command.Reply
}

var errNotPrimary = &katakv.Error{
	Code: katakv.CodeInvalid, Message: "invalid transaction step: the anchor slot decides, other slots only follow",
}

// step executes one step of the two-phase commit for transaction id in slot s, and returns the transaction's state
// there. The primary participant commits or aborts. The others apply or drop their prepared commands. Other steps only
// query the state, or delete the stored decision once it is no longer needed.
func (x *participant) step(id txn.ID, s katakv.Slot, step txn.Step) txn.State {
	// Steps may be repeated, and come from the coordinator and from nodes that take over. Only the primary participant
	// decides, and a stored commit is looked at first. So all get the same outcome for as long as the decision is
	// stored.
	if made, found := x.decision(id, s); found {
		// After the retention time, the coordinator cannot ask for the decision any more.
		old := x.pending.state.Clock >= made.Clock+txn.Retention.Milliseconds()
		// A primary that has already forgotten its commit answers Aborted, so StepDrop ends an applied record too.
		primaryDecided := made.Primary(s) != s && (step == txn.StepApply || step == txn.StepDrop)
		if step == txn.StepForget || step == txn.StepForgetOld && old || primaryDecided {
			x.pending.delete(locks.TransactionKey(locks.SubDecision, s, id))
			x.pending.transactions--
			return txn.State{}
		}
		return txn.State{Outcome: txn.Committed, Slots: made.Slots}
	}
	key := locks.TransactionKey(locks.SubPrepared, s, id)
	data, found := x.raw(key)
	if !found {
		return x.stepUnprepared(id, s, step)
	}
	logged, err := locks.DecodePrepared(key, data)
	if err != nil {
		x.fail(err, fmt.Sprintf("read prepared transaction %v", id))
		return txn.State{}
	}
	isPrimary := logged.Primary == s
	switch step {
	case txn.StepCommit, txn.StepAbort:
		if isPrimary {
			return x.decide(id, s, &logged, step == txn.StepCommit)
		}
		x.refuse(errNotPrimary)
	case txn.StepApply, txn.StepApplyEarly, txn.StepDrop:
		if isPrimary {
			x.refuse(errNotPrimary)
			break
		}
		commit := step != txn.StepDrop
		x.endPrepared(s, id, &logged, commit)
		// The primary may not have decided yet. Without an applied record, a node that takes over would find nothing
		// here, and abort a transaction that is acknowledged and partly applied.
		if step == txn.StepApplyEarly {
			x.recordCommit(id, s, []katakv.Slot{logged.Primary})
		}
		if commit {
			return txn.State{Outcome: txn.Committed}
		}
		return txn.State{Outcome: txn.Aborted}
	}
	return txn.State{Outcome: txn.Logged, Slots: x.slotsOf(&logged)}
}

// stepUnprepared answers a step of the two-phase commit for a transaction of which the slot has neither a prepared
// participant nor a commit record. StepAsk and StepAbort store an abort record, which rejects a late prepare for
// at least txn.Retention. Other steps only report an earlier abort.
func (x *participant) stepUnprepared(id txn.ID, s katakv.Slot, step txn.Step) txn.State {
	aborted := txn.State{Outcome: txn.Aborted}
	if r, found := x.remembered(locks.AbortedID(s, id)); found && x.pending.state.Clock < r.Until {
		return aborted
	}
	if step != txn.StepAsk && step != txn.StepAbort {
		return txn.State{}
	}
	// The caller may abort because of this answer, so it must stay true: the request to prepare may still be on its
	// way.
	x.refusePrepare(id, s)
	return aborted
}

// decide logs the decision at the primary participant, and applies or drops that participant in the same entry.
func (x *participant) decide(id txn.ID, s katakv.Slot, logged *locks.Prepared, commit bool) txn.State {
	// The decision replaces the prepared participant in one entry. If the primary had neither for a moment, a node that
	// asked then would treat a committed transaction as aborted.
	x.endPrepared(s, id, logged, commit)
	if !commit {
		x.refusePrepare(id, s)
		return txn.State{Outcome: txn.Aborted}
	}
	slots := x.slotsOf(logged)
	x.recordCommit(id, s, slots)
	return txn.State{Outcome: txn.Committed, Slots: slots}
}

// recordCommit stores the primary participant's decision, or the applied record of another participant.
func (x *participant) recordCommit(id txn.ID, s katakv.Slot, slots []katakv.Slot) {
	made := locks.Decision{Clock: x.pending.state.Clock, Slots: slots}
	x.pending.set(locks.TransactionKey(locks.SubDecision, s, id), made.Encode())
	x.pending.transactions++
}

// refusePrepare stores an abort record for a transaction, so that the slot rejects a late request to prepare it. The
// record is kept in the table of request ids, which deletes it after the retention time. If that table is full, the
// step is refused.
func (x *participant) refusePrepare(transaction txn.ID, s katakv.Slot) {
	id := locks.AbortedID(s, transaction)
	x.requests.discard(id)
	if x.pending.state.Remembered >= x.requests.budget.forNodes() {
		x.refuse(errFull)
		return
	}
	now := x.pending.state.Clock
	x.requests.remember(id, &layout.Request{
		Made: now, Until: now + txn.Retention.Milliseconds(), Index: x.pending.index,
	})
}

// decision returns the logged decision to commit a transaction.
func (x *participant) decision(id txn.ID, s katakv.Slot) (d locks.Decision, found bool) {
	data, found := x.raw(locks.TransactionKey(locks.SubDecision, s, id))
	if !found {
		return d, false
	}
	d, err := locks.DecodeDecision(data)
	x.fail(err, fmt.Sprintf("read the decision on transaction %v", id))
	return d, true
}

// slotsOf returns the first slots of all shards of the transaction, if logged is the primary participant. For others it
// returns none.
func (x *participant) slotsOf(logged *locks.Prepared) []katakv.Slot {
	_, p, err := logged.Participant()
	if err != nil {
		x.fail(err, "read the slots of a transaction")
		return nil
	}
	return p.Slots
}

// logPrepared adds the record of a prepared participant to the pending Raft entry, and locks the participant's keys.
// changed is about how many bytes its commands write. The participant is refused if those would not fit into one entry.
func (x *participant) logPrepared(op *command.Operation, p *txn.Participant, logged *locks.Prepared, changed int) {
	d := x.pending
	if p.Idempotent != nil {
		changed += min(len(p.Commands)+len(p.Watched), katakv.SlotCount) * slotReserve
	}
	if p.Writers > 1 {
		d.raiseLevel(layout.LevelAnnotations)
	}
	// A committed participant cannot be refused, so its effects must be known now to fit into one entry.
	if changed+commitReserve > maxChangeBytes {
		x.refuse(errLargeTransaction)
		return
	}
	logged.Lock.Seal()
	d.set(locks.TransactionKey(locks.SubPrepared, p.Slot, p.Transaction), logged.Encode(op))
	d.locks = d.locks.With(logged.Lock)
	d.transactions++
	d.raiseLevel(layout.LevelTransactions)
}

// endPrepared applies a prepared participant if commit is set, and drops it otherwise. Either way it releases the
// locks.
func (x *participant) endPrepared(s katakv.Slot, id txn.ID, logged *locks.Prepared, commit bool) {
	if commit && logged.Changes > 0 {
		op, p, err := logged.Participant()
		if err != nil {
			x.fail(err, fmt.Sprintf("apply prepared transaction %v", id))
			return
		}
		replies := x.executor.replayPrepared(op, p, logged)
		if x.refusal != nil {
			// For instance, the entry is full. The step is rolled back and the keys stay locked until it is repeated.
			return
		}
		if p.Idempotent != nil {
			x.rememberReplies(p, replies)
		}
	}
	// The locks go in the entry that has the writes, so no command sees the keys unlocked with their old values.
	x.pending.delete(locks.TransactionKey(locks.SubPrepared, s, id))
	x.pending.locks = x.pending.locks.Without(s, id)
	x.pending.transactions--
	x.releases++ // makes the replica retry the requests that wait for locks
}

// If a transaction has a request id, each slot remembers the replies to its own commands. So a retry finds them also if
// the shard was split meanwhile. The coordinator divides commands by slot for that.

// slotShare is one slot's share of a participant.
type slotShare struct {
	slot katakv.Slot
	// commands are positions in the participant's commands. There are none if the slot only has watched keys.
	commands    []int
	fingerprint uint64
}

// sharesOf groups the commands of a transaction participant by slot, and computes a fingerprint of each group. Each
// slot stores the replies to its own commands under the request id, so that a retry finds them even after a shard
// split. A slot that has only watched keys gets a group without commands.
//
// A flush is divided by shard instead, so a retry may have other fragments. With wholeFlushes, the first fragment
// therefore stands for the whole flush, and the others are in no group.
func sharesOf(p *txn.Participant, wholeFlushes bool) []slotShare {
	var shares []slotShare
	at := make(map[katakv.Slot]int)
	of := func(s katakv.Slot) *slotShare {
		if _, known := at[s]; !known {
			at[s], shares = len(shares), append(shares, slotShare{slot: s})
		}
		return &shares[at[s]]
	}
	for i := range p.Commands {
		op := &p.Commands[i]
		if wholeFlushes && keyspace.ContinuesFlush(op) {
			continue
		}
		share, whole := of(op.Slot()), op
		if _, all, flushes := keyspace.FlushRangeOf(op); flushes && wholeFlushes {
			whole = new(keyspace.FlushRange(slot.All, all))
		}
		share.commands = append(share.commands, i)
		share.fingerprint = (share.fingerprint+uint64(op.DB))*fingerprintStep + layout.Fingerprint(whole)
	}
	for _, w := range p.Watched {
		of(slot.In(w.DB, w.Key))
	}
	return shares
}

// recallReplies checks whether a cross-shard transaction with a request id is a retry. If so, it reassembles the
// participant's answer from the replies that each slot has stored. It refuses the operation if the id was used for
// other commands or is superseded, if the request was rolled back, or if it is new and the table of request ids is
// full.
func (x *participant) recallReplies(p *txn.Participant) (answer txn.ParticipantAnswer, recalled bool) {
	seq := x.sequenceOf(p.Idempotent.ID)
	if seq.released() {
		x.refuse(command.ErrReleasedRequest)
		return answer, false
	}
	answer, recalled, reused := x.recallShares(p, &seq, sharesOf(p, true))
	if !recalled && slices.ContainsFunc(p.Commands, isFlush) { // replies stored below level 14 are by fragment
		answer, recalled, _ = x.recallShares(p, &seq, sharesOf(p, false))
	}
	switch {
	case recalled || x.refusal != nil:
	case reused:
		x.refuse(errOtherRequest)
	case x.pending.state.Remembered >= x.requests.budget.forClient(&seq):
		x.refuse(errFull)
	}
	return answer, recalled && x.refusal == nil
}

func isFlush(op command.Operation) bool {
	_, _, flushes := keyspace.FlushRangeOf(&op)
	return flushes
}

// recallShares reads what the slots of shares have stored under a participant's request id. recalled is set if that is
// the participant's answer, and reused if it belongs to other commands.
func (x *participant) recallShares(
	p *txn.Participant, seq *sequence, shares []slotShare,
) (answer txn.ParticipantAnswer, recalled, reused bool) {
	answer = txn.ParticipantAnswer{Outcome: txn.ParticipantRecalled, Replies: make([]command.Reply, len(p.Commands))}
	known := 0
	for _, share := range shares {
		if !x.execution.ownsSlot(share.slot) {
			return answer, false, false
		}
		r, found := x.recall(seq, layout.RequestID{Slot: share.slot, ID: p.Idempotent.ID})
		switch {
		case !found || x.pending.state.Clock >= r.Until, r.YieldsTo(p.Digest):
			continue
		case r.RolledBack():
			x.refuse(r.Reply.Err)
			return answer, false, false
		case r.Fingerprint != share.fingerprint:
			return answer, false, true
		case r.Reply.Kind == command.ReplyNil:
			// A stored nil means that the earlier attempt found a watched key changed.
			return txn.ParticipantAnswer{Outcome: txn.ParticipantChanged}, true, false
		}
		known++
		for i := range min(len(r.Reply.Array), len(share.commands)) {
			answer.Replies[share.commands[i]] = r.Reply.Array[i]
		}
	}
	// Shards are never merged, so an earlier attempt had all these slots in one participant, and stored all their
	// replies together. If only some slots know the id, it belongs to another request.
	return answer, known > 0 && known == len(shares), known > 0 && known < len(shares)
}

// rememberReplies stores a participant's replies under the request id of its transaction, for retries. Each slot stores
// the replies to its own commands, so that they follow the slot in a shard split. Nil replies record that a watched key
// has changed.
func (x *participant) rememberReplies(p *txn.Participant, replies []command.Reply) {
	shares := sharesOf(p, true)
	if len(shares) == 0 {
		return
	}
	kept := make([]layout.SlotReply, 0, len(shares))
	for _, share := range shares {
		var reply command.Reply
		if replies != nil {
			reply.Kind = command.ReplyArray
			for _, i := range share.commands {
				reply.Array = append(reply.Array, replies[i])
			}
		}
		id := layout.RequestID{Slot: share.slot, ID: p.Idempotent.ID}
		x.requests.discard(id) // store requires that the id has no ordinary record
		kept = append(kept, slotReply(id, share.fingerprint, &reply))
	}
	seq := x.sequenceOf(p.Idempotent.ID)
	x.requests.store(&seq, p.Idempotent, kept...)
}

// rememberRollback stores the error of a participant that was rolled back, so that no attempt of the same request can
// commit. One slot suffices: every attempt needs it, also after a split.
func (x *participant) rememberRollback(p *txn.Participant, failure *command.Reply) {
	id := layout.RequestID{Slot: sharesOf(p, true)[0].slot, ID: p.Idempotent.ID}
	x.requests.discard(id)
	seq := x.sequenceOf(id.ID)
	x.requests.store(&seq, p.Idempotent, slotReply(id, p.Digest, failure))
}
