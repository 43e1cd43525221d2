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
	preparing  phase = iota // the shards log their parts
	deciding                // the anchor logs the decision
	applying                // the other shards apply their parts
	dropping                // the shards drop their parts
	forgetting              // the anchor deletes the decision

	// Who takes over a transaction begins with two phases more.
	asking   // the anchor says what it has
	counting // the other shards say whether they have their parts
)

// slotStep is a step that a shard has to take, and its home slot.
type slotStep struct {
	slot katakv.Slot
	step txn.Step
}

const (
	// stepPause is how long the coordinator waits before it repeats steps that have failed.
	stepPause = 50 * time.Millisecond
	// finishTime is for how long the coordinator asks for steps, and believes the anchor that an attempt is aborted.
	// After twice that time the anchor may have forgotten that it was committed: its clock may run twice as fast. Other
	// nodes finish the attempt.
	finishTime = txn.AnswerTime
)

// decide asks the anchor to log a decision. If it has one already, that counts.
func (c *Coordinator) decide(a *attempt, step txn.Step) {
	a.phase, a.steps = deciding, []slotStep{{a.parts[0].slot, step}}
	c.sendSteps(a)
}

// discard ends an attempt that can never be committed, because one of its parts will never be logged. So no shard has
// to wait for the decision.
func (c *Coordinator) discard(a *attempt) {
	a.phase, a.steps = dropping, nil
	for i, p := range a.parts {
		switch {
		case p.state == partAbsent:
		case i == 0:
			a.steps = append(a.steps, slotStep{p.slot, txn.StepAbort})
		default:
			a.steps = append(a.steps, slotStep{p.slot, txn.StepDrop})
		}
	}
	c.sendSteps(a)
	c.unlocked(a)
}

// release ends an attempt that only reads, once all its parts are logged. The decision does not matter, so the other
// shards need not wait for it.
func (c *Coordinator) release(a *attempt) {
	c.figures.Committed += a.size
	a.phase, a.steps = applying, []slotStep{{a.parts[0].slot, txn.StepCommit}}
	c.spread(a, txn.StepApply)
}

// sendSteps asks the shards to take the steps of the current phase. If there are none, the phase is over.
func (c *Coordinator) sendSteps(a *attempt) {
	switch {
	case len(a.steps) > 0:
		r := &Request{attempt: a, Operations: make([]command.Operation, len(a.steps))}
		for i, s := range a.steps {
			r.Operations[i] = txn.StepOf(a.id, s.slot, s.step)
		}
		c.out.Requests = append(c.out.Requests, r)
	case a.phase == counting: // all parts are there
		c.decide(a, txn.StepCommit)
	case a.phase == applying:
		step := txn.StepForget
		if a.takenOver { // its coordinator may still ask
			step = txn.StepForgetOld
		}
		a.phase, a.steps = forgetting, []slotStep{{a.parts[0].slot, step}}
		c.sendSteps(a)
	default:
		c.end(a)
	}
}

// end forgets an attempt that is finished, or that others have to finish.
func (c *Coordinator) end(a *attempt) {
	c.unlocked(a)
	c.figures.Unfinished--
	if a.takenOver {
		delete(c.takenOver, a.id)
	}
}

// finish handles the answers to steps. It repeats those that have failed, or goes on.
func (c *Coordinator) finish(a *attempt, replies []command.Reply) {
	var failed []slotStep
	var state txn.State
	missing := false
	for i, s := range a.steps {
		var err error
		state, err = txn.DecodeState(&replies[i])
		if err != nil || a.phase == deciding && state.Outcome == txn.Logged {
			failed = append(failed, s)
		}
		missing = missing || err == nil && state.Outcome != txn.Logged
	}
	a.steps = failed
	switch {
	case a.phase == counting && missing: // whatever the other shards have
		c.decide(a, txn.StepAbort)
	case len(failed) > 0 && a.takenOver && a.retries == maxTakeOverRetries:
		c.end(a)
	case len(failed) > 0:
		a.retries++
		a.retryAt = c.now + stepPause
		c.paused = append(c.paused, a)
	case a.phase == asking:
		c.anchorAsked(a, state)
	case a.phase == deciding:
		c.decided(a, state.Outcome)
	default:
		c.sendSteps(a)
	}
}

// decided handles the anchor's decision.
func (c *Coordinator) decided(a *attempt, outcome txn.Outcome) {
	if outcome != txn.Committed && c.boot-a.began > finishTime {
		outcome = txn.Unknown
	}
	switch outcome {
	case txn.Committed:
		if !a.takenOver {
			c.figures.Committed += a.size
		}
		c.committed(a)
		a.phase = applying
		c.spread(a, txn.StepApply)
	case txn.Aborted:
		invariant.Check(!a.answered, "the client knows that transaction %v is committed, but it was aborted", a.id)
		a.phase = dropping
		c.spread(a, txn.StepDrop)
		if t := a.transaction; t != nil {
			a.transaction = nil
			c.repeat(t)
		}
	default: // others have finished it, and the anchor may have forgotten the decision
		a.phase = dropping
		c.sendSteps(a)
		if t := a.transaction; t != nil {
			a.transaction = nil
			c.fail(t, errForgotten)
		}
	}
}

// spread asks all shards but the anchor to take a step.
func (c *Coordinator) spread(a *attempt, step txn.Step) {
	for _, p := range a.parts[1:] {
		a.steps = append(a.steps, slotStep{p.slot, step})
	}
	c.sendSteps(a)
	c.unlocked(a)
}

// resumeSteps repeats steps whose pause is over, and gives up attempts that cannot be finished for long.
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
