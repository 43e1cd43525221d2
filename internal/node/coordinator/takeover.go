package coordinator

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
)

// maxTakenOver is how many transactions of lost coordinators a node finishes at the same time. Others are reported
// again: the leaders that are asked should have most of their time for clients.
const maxTakenOver = 64

// maxTakeOverRetries is how often such a node repeats steps that have failed. That helps against a lost message. For a
// shard that stays out of reach, the transaction should not keep its place among the maxTakenOver.
const maxTakeOverRetries = 3

// TakeOver starts to commit or abort a transaction whose coordinator seems lost, so that its keys do not stay locked.
// Several nodes may do so at the same time, even while the original coordinator is only slow. If too many takeovers are
// running or a shard is unreachable, the takeover is dropped: the replicas that have reported the transaction report it
// again.
func (c *Coordinator) TakeOver(t kv.Transaction) {
	limit := maxTakenOver
	if !t.Locks { // leftover records must not delay the release of keys
		limit /= 2
	}
	if len(c.takenOver) >= limit || c.takenOver[t.ID] {
		return
	}
	c.takenOver[t.ID] = true
	c.stats.Unfinished++
	// A takeover needs no lock or election. It only proposes what the participants' logs imply, the primary's log picks
	// the first proposal, and every step may be repeated.
	a := &attempt{
		id: t.ID, takenOver: true, began: c.boot, phase: asking, steps: []slotStep{{t.ID, t.Primary, txn.StepAsk}},
	}
	a.setSlots(t.Primary, t.Slots)
	c.sendSteps(a)
}

// setSlots sets the known participants by their home slots, the primary first.
func (a *attempt) setSlots(primary katakv.Slot, all []katakv.Slot) {
	a.participants = []participant{{slot: primary}}
	for _, s := range all {
		if s != primary {
			a.participants = append(a.participants, participant{slot: s})
		}
	}
}

// primaryAsked continues the takeover of a lost coordinator's transaction, once the primary participant has reported
// its state. If the primary has logged a decision, that is carried out. If the primary is only prepared, the other
// participants are asked whether they are prepared too.
func (c *Coordinator) primaryAsked(a *attempt, state txn.State) {
	if len(state.Slots) > 0 {
		a.setSlots(a.participants[0].slot, state.Slots)
	}
	// A primary without a prepare has just logged an abort in answer to StepAsk, so it too has a decision.
	if state.Outcome != txn.Logged {
		c.decided(a, state.Outcome)
		return
	}
	a.phase = counting
	c.sendToOthers(a, txn.StepAsk)
}
