package kv

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/locks"
)

var errNotAnchor = &katakv.Error{
	Code: katakv.CodeInvalid, Message: "the anchor of a transaction decides it, and the other slots only follow",
}

// StepTransaction implements [command.Tx].
func (t *tx) StepTransaction(id txn.ID, s katakv.Slot, step txn.Step) command.Reply {
	if !t.ownsSlot(s) {
		return command.Reply{}
	}
	t.allowRollback()
	state := t.stepTransaction(id, s, step)
	return state.Reply()
}

func (t *tx) stepTransaction(id txn.ID, s katakv.Slot, step txn.Step) txn.State {
	if made, found := t.decision(id, s); found {
		if step == txn.StepForget || step == txn.StepForgetOld && t.old(&made) {
			t.writer.draft.delete(locks.TransactionKey(locks.SubDecision, s, id))
			t.writer.draft.transactions--
			return txn.State{}
		}
		return txn.State{Outcome: txn.Committed, Slots: made.Slots}
	}
	key := locks.TransactionKey(locks.SubPart, s, id)
	data, found := t.raw(key)
	if !found {
		return t.stepWithoutPart(id, s, step)
	}
	logged, err := locks.DecodePrepared(key, data)
	if err != nil {
		t.fail(err, fmt.Sprintf("read the part of transaction %v", id))
		return txn.State{}
	}
	isAnchor := logged.Anchor == s
	switch step {
	case txn.StepCommit, txn.StepAbort:
		if isAnchor {
			return t.decide(id, s, &logged, step == txn.StepCommit)
		}
		t.refuse(errNotAnchor)
	case txn.StepApply, txn.StepDrop:
		if isAnchor {
			t.refuse(errNotAnchor)
			break
		}
		commit := step == txn.StepApply
		t.endPart(s, id, &logged, commit)
		if commit {
			return txn.State{Outcome: txn.Committed}
		}
		return txn.State{Outcome: txn.Aborted}
	}
	return txn.State{Outcome: txn.Logged, Slots: t.slotsOf(&logged)}
}

// stepWithoutPart answers a step for a transaction of which the shard has neither a part nor the decision to commit.
func (t *tx) stepWithoutPart(id txn.ID, s katakv.Slot, step txn.Step) txn.State {
	aborted := txn.State{Outcome: txn.Aborted}
	if r, found := t.remembered(locks.AbortedID(s, id)); found && t.writer.draft.state.Clock < r.Until {
		return aborted
	}
	if step != txn.StepAsk && step != txn.StepAbort {
		return txn.State{}
	}
	t.refusePart(id, s)
	return aborted
}

// decide logs the decision at the anchor, which applies or drops its part in the same entry.
func (t *tx) decide(
	id txn.ID, s katakv.Slot, logged *locks.Prepared, commit bool,
) txn.State {
	t.endPart(s, id, logged, commit)
	if !commit {
		t.refusePart(id, s)
		return txn.State{Outcome: txn.Aborted}
	}
	made := locks.Decision{Clock: t.writer.draft.state.Clock, Slots: t.slotsOf(logged)}
	t.writer.draft.set(locks.TransactionKey(locks.SubDecision, s, id), made.Encode())
	t.writer.draft.transactions++
	return txn.State{Outcome: txn.Committed, Slots: made.Slots}
}

// refusePart remembers that the transaction was aborted, or that its part is not accepted any more.
func (t *tx) refusePart(transaction txn.ID, s katakv.Slot) {
	e, id := t.writer, locks.AbortedID(s, transaction)
	if old, found := t.remembered(id); found {
		e.forget(id, old.Until)
	}
	if e.draft.state.Remembered >= maxOwnBytes {
		t.refuse(errFull)
		return
	}
	now := e.draft.state.Clock
	e.remember(id, &layout.Request{
		Made: now, Until: now + txn.Retention.Milliseconds(), Index: e.draft.index,
	})
}

// decision returns the logged decision to commit a transaction.
func (t *tx) decision(id txn.ID, s katakv.Slot) (d locks.Decision, found bool) {
	data, found := t.raw(locks.TransactionKey(locks.SubDecision, s, id))
	if !found {
		return d, false
	}
	d, err := locks.DecodeDecision(data)
	t.fail(err, fmt.Sprintf("read the decision on transaction %v", id))
	return d, true
}

// old reports whether the coordinator cannot ask for a decision any more.
func (t *tx) old(d *locks.Decision) bool {
	return t.writer.draft.state.Clock >= d.Clock+txn.Retention.Milliseconds()
}

// slotsOf returns the first slots of all shards of the transaction, if the part is the anchor's.
func (t *tx) slotsOf(logged *locks.Prepared) []katakv.Slot {
	_, p, err := logged.Part()
	if err != nil {
		t.fail(err, "read the slots of a transaction")
		return nil
	}
	return p.Slots
}
