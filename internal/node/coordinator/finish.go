package coordinator

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// phase says which steps of an attempt are under way. All of them may be repeated.
type phase uint8

const (
	preparing  phase = iota // the participants log their prepares
	deciding                // the primary logs the decision
	applying                // the participants apply their writes
	dropping                // the participants discard their prepares
	forgetting              // the shards delete the decision and their applied records

	// A takeover begins with two other phases.
	asking   // the primary reports its state
	counting // the other participants report whether they are prepared
)

// slotStep is a step that a shard has to take, with the attempt's id and the shard's home slot.
type slotStep struct {
	id   txn.ID
	slot katakv.Slot
	step txn.Step
}

const (
	// stepPause is how long the coordinator waits before it repeats steps that have failed.
	stepPause = 50 * time.Millisecond
	// finishTime is for how long the coordinator repeats steps, and trusts the primary's answer that an attempt is
	// aborted. After twice that time the primary may have forgotten a commit, since its clock may run twice as fast. An
	// attempt that takes longer is left to a takeover.
	finishTime = txn.AnswerTime
	// The records of finished attempts are deleted together, after forgetDelay or once there are maxForgotten. That is
	// long before a leader would report them as unfinished, and leaves few behind if the coordinator is lost.
	forgetDelay, maxForgotten = 100 * time.Millisecond, 256
)

// decide asks the primary participant to log a decision. If it has one already, that one stands.
func (c *Coordinator) decide(a *attempt, step txn.Step) {
	a.phase, a.steps = deciding, []slotStep{{a.id, a.participants[0].slot, step}}
	c.sendSteps(a)
}

// discard aborts an attempt that can never commit, because one participant will never log its prepare. No takeover can
// reach another decision, so the other participants may unlock their keys without waiting for the primary.
func (c *Coordinator) discard(a *attempt) {
	a.phase, a.steps = dropping, nil
	for i, p := range a.participants {
		switch {
		case p.state == participantAbsent:
		case i == 0:
			a.steps = append(a.steps, slotStep{a.id, p.slot, txn.StepAbort})
		default:
			a.addStep(p, txn.StepDrop)
		}
	}
	c.sendSteps(a)
	// Transactions that are queued for these keys need not wait for the answers to the steps.
	c.unlocked(a)
}

// addStep adds a commit protocol step for a participant other than the primary to the attempt's next request. If the
// step is StepDrop and the prepare is unanswered, that prepare may still be waiting for a lock. StepAsk then goes
// first: it makes the shard refuse the prepare, which could otherwise lock its keys after StepDrop.
func (a *attempt) addStep(p participant, step txn.Step) {
	if step == txn.StepDrop && p.state == participantInDoubt && !a.takenOver {
		a.steps = append(a.steps, slotStep{a.id, p.slot, txn.StepAsk})
	}
	a.steps = append(a.steps, slotStep{a.id, p.slot, step})
}

// commitEarly is the fast path of a commit, for an attempt whose prepares were all logged in time. It answers the
// client, and makes all participants apply their writes and unlock their keys in one round, in parallel with the
// primary's decision.
func (c *Coordinator) commitEarly(a *attempt) {
	// The primary has not decided yet, so a takeover may still count the prepares. A participant that had applied its
	// writes and kept nothing would look as if it had never been prepared, and the takeover would abort an acknowledged
	// transaction. StepApplyEarly therefore leaves an applied record. An attempt that only reads needs none, since an
	// abort changes nothing for it.
	step := txn.StepApply
	if !a.transaction.onlyReads() {
		step, a.appliedEarly, a.answered = txn.StepApplyEarly, true, true
	}
	c.stats.Committed += a.size
	// If another transaction on these keys is expected, the steps wait briefly to share log entries with its prepares.
	a.followed = a.transaction.Followed && !a.provisional // those share a sync anyway
	c.committed(a)
	a.phase, a.steps = applying, []slotStep{{a.id, a.participants[0].slot, txn.StepCommit}}
	c.sendToOthers(a, step)
}

// sendSteps sends the outstanding commit protocol steps of an attempt to their shards. If none are left, the current
// phase is complete, and the attempt moves to its next phase or ends.
func (c *Coordinator) sendSteps(a *attempt) {
	switch {
	case len(a.steps) > 0:
		r := &Request{attempt: a, MayWait: a.followed, Operations: make([]command.Operation, len(a.steps))}
		for i, s := range a.steps {
			r.Operations[i] = txn.StepOf(s.id, s.slot, s.step)
		}
		c.out.Requests = append(c.out.Requests, r)
	case a.phase == counting: // all participants are prepared
		c.decide(a, txn.StepCommit)
	case a.phase == applying && a.takenOver: // the original coordinator may still need the decision
		a.phase, a.steps = forgetting, []slotStep{{a.id, a.participants[0].slot, txn.StepForgetOld}}
		c.sendSteps(a)
	case a.phase == applying:
		// Only now may the decision be deleted. Without it, the primary answers a takeover with Aborted, and a
		// participant that was still prepared would drop the writes of a committed transaction.
		c.forgetLater(a)
		c.end(a)
	default:
		c.end(a)
	}
}

// forgetLater schedules the deletion of the records of an attempt that all shards have applied: the primary's decision,
// and the applied records of participants that did not wait for it. The deletions of many attempts are batched in one
// pseudo-attempt, c.cleanup, to save log entries.
func (c *Coordinator) forgetLater(a *attempt) {
	if c.cleanup == nil {
		c.cleanup = &attempt{phase: forgetting, began: c.boot, retryAt: c.now + forgetDelay}
		c.stats.Unfinished++
	}
	for i, p := range a.participants {
		if i == 0 || a.appliedEarly {
			c.cleanup.steps = append(c.cleanup.steps, slotStep{a.id, p.slot, txn.StepForget})
		}
	}
	c.forgetIfDue()
}

func (c *Coordinator) forgetIfDue() {
	if a := c.cleanup; a != nil && (a.retryAt <= c.now || len(a.steps) >= maxForgotten) {
		c.cleanup = nil
		c.sendSteps(a)
	}
}

// end forgets an attempt that is finished, or that others have to finish.
func (c *Coordinator) end(a *attempt) {
	c.unlocked(a)
	c.stats.Unfinished--
	c.stats.UnfinishedBytes -= a.memoryBytes
	if a.takenOver {
		delete(c.takenOver, a.id)
	}
}

// stepsAnswered handles the shards' answers to the steps that follow the prepares in a two-phase commit, or to those of
// a takeover for a lost coordinator. It schedules a retry of the steps that have failed, or moves the attempt to its
// next phase.
func (c *Coordinator) stepsAnswered(a *attempt, replies []command.Reply) {
	var failed []slotStep
	// After the loop, state is the last answer. The phases that use it have only one step, that of the primary.
	var state txn.State
	missing := false
	for i, s := range a.steps {
		var err error
		state, err = txn.DecodeState(&replies[i])
		if err != nil || a.phase == deciding && state.Outcome == txn.Logged {
			failed = append(failed, s)
		}
		// In a takeover, Committed is an applied record, and counts as a logged prepare. Any other definite answer is
		// final, because StepAsk makes the shard refuse a late prepare. A failed step proves nothing.
		missing = missing || err == nil && state.Outcome != txn.Logged && state.Outcome != txn.Committed
		if s.step == txn.StepCommit && state.Outcome == txn.Aborted && c.boot-a.began <= finishTime {
			invariant.Check(!a.answered, "the client knows that transaction %v is committed, but it was aborted", a.id)
		}
	}
	a.steps = failed
	switch {
	case a.phase == counting && missing: // one missing prepare suffices, even if other steps have failed
		// This is only a proposal. The participant may be missing because it has applied a commit meanwhile; then the
		// primary has that decision, and answers with it.
		c.decide(a, txn.StepAbort)
	case len(failed) > 0 && a.takenOver && a.retries == maxTakeOverRetries:
		c.end(a)
	case len(failed) > 0:
		a.retries++
		a.retryAt = c.now + stepPause
		c.paused = append(c.paused, a)
	case a.phase == asking:
		c.primaryAsked(a, state)
	case a.phase == deciding:
		c.decided(a, state.Outcome)
	default:
		c.sendSteps(a)
	}
}

// decided carries out the decision that the primary participant has logged. After a commit it answers the client, and
// makes the other participants apply their writes. After an abort it makes them drop their prepares, and retries the
// transaction. If the decision is unknown, it ends the attempt and reports that to the client.
func (c *Coordinator) decided(a *attempt, outcome txn.Outcome) {
	// A primary that has forgotten a commit answers Aborted. Trusting that late answer would repeat a transaction that
	// has taken effect.
	if outcome != txn.Committed && c.boot-a.began > finishTime {
		outcome = txn.Unknown
	}
	switch outcome {
	case txn.Committed:
		if !a.takenOver {
			c.stats.Committed += a.size
		}
		c.committed(a)
		a.phase = applying
		c.sendToOthers(a, txn.StepApply)
	case txn.Aborted:
		a.phase = dropping
		c.sendToOthers(a, txn.StepDrop)
		t := a.transaction
		a.transaction = nil
		switch {
		case t == nil:
		case a.lacksMemory:
			c.refused(t, ErrNoMemory)
		default:
			c.repeat(t)
		}
	default: // a takeover has finished the attempt, and the primary may have forgotten the decision
		a.phase = dropping
		c.sendSteps(a)
		if t := a.transaction; t != nil {
			a.transaction = nil
			c.fail(t, errForgotten)
		}
	}
}

// sendToOthers sends a commit protocol step to all participants but the primary, and lets the transactions that are
// queued for the attempt's keys proceed.
func (c *Coordinator) sendToOthers(a *attempt, step txn.Step) {
	for _, p := range a.participants[1:] {
		a.addStep(p, step)
	}
	c.sendSteps(a)
	c.unlocked(a)
}

// resumeSteps resends the failed commit protocol steps whose backoff is over. It abandons attempts older than
// finishTime, because the primary's answers can no longer be trusted then. The nodes of the participants finish such an
// attempt in a takeover.
func (c *Coordinator) resumeSteps() {
	paused := c.paused
	c.paused = nil
	for _, a := range paused {
		switch {
		case c.boot-a.began > finishTime:
			c.end(a)
		case a.retryAt <= c.now:
			c.sendSteps(a)
		default:
			c.paused = append(c.paused, a)
		}
	}
}
