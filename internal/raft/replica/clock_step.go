package replica

import (
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Ordinary entries move a shard's expiry time evenly. If the nodes' time is far from it, the leader proposes a
// [layout.ClockStep], and evaluates nothing until that is applied. There are four cases:
//
//	the nodes' time is                        expiry times
//	behind                                    move back with it: nothing revives, and no TTL grows
//	ahead, by at least a recent step back     move forward by that step, which was the error
//	ahead, after the nodes held back a leap   move forward if they were written while the leap was held
//	ahead otherwise, as after downtime        stay, so that keys expire

const (
	// StepTolerance is the largest difference between two clocks that is not treated as a step. It lies above the
	// differences between clocks that agree. A shard's time closes it within ten seconds by running slower.
	StepTolerance = 5 * time.Second
	// UndoWindow is for how long a leap forward may undo a step back. Later it counts as downtime.
	UndoWindow = 24 * time.Hour
	// earliestWall is the start of 2025, in milliseconds. An earlier wall clock, as after the loss of a machine's
	// battery, is certainly wrong: no shard steps back to it.
	earliestWall = 1_735_689_600_000
)

// clockState holds the inputs from which a clock step is computed.
type clockState struct {
	// last is the shard's latest step.
	last layout.ClockStep
	// current is the shard's time if it has run evenly since its last entry, and wall is the nodes' time.
	current, wall int64
	// heldFrom is the first index that was written while a leap was held back; zero if none was.
	heldFrom katakv.Index
}

// isStep reports whether two times differ by more than [StepTolerance].
func isStep(distance int64) bool { return max(distance, -distance) > StepTolerance.Milliseconds() }

// step computes the clock step for the entry at index, which makes the shard's expiry clock jump to the nodes' wall
// clock. The result replaces the shard's last step. Its Shift is added to the expiry times of the records written since
// index From, so that their TTLs are preserved.
//
// A jump back always shifts. A jump forward shifts as far as it undoes recent jumps back, or else shifts what was
// written while the nodes held it back. Anything beyond that is downtime, in which keys must expire.
func (c *clockState) step(index katakv.Index) layout.ClockStep {
	distance, tolerance := c.wall-c.current, StepTolerance.Milliseconds()
	next := layout.ClockStep{Index: index, From: index, Time: c.wall, Distance: distance}
	// undoable is the total of the recent jumps back that a jump forward may still undo, and latest the last of them.
	undoable, latest := c.last.Undoable, c.last.Undoable
	if c.current >= c.last.Time+UndoWindow.Milliseconds() {
		undoable = 0
	}
	if c.last.Shift < 0 {
		latest = -c.last.Shift
	}
	switch {
	case distance < 0:
		next.From, next.Shift = 0, distance
		if -distance <= c.last.Distance+tolerance { // it corrects the last leap: earlier records are right
			next.From = c.last.From
		}
	case undoable > 0 && (c.heldFrom != 0 || distance >= latest-tolerance): // a shorter gap is more likely downtime
		next.From, next.Shift = c.last.From, min(distance, undoable)
	case c.heldFrom != 0:
		next.From, next.Shift = c.heldFrom, distance
	case undoable > 0 || c.last.Pending: // the last step is still needed
		return c.last
	}
	if next.Pending = next.Shift != 0; undoable-next.Shift > tolerance {
		next.Undoable = undoable - next.Shift
	}
	return next
}

// proposedStep is a clock step that this leader has proposed and not applied yet.
type proposedStep struct {
	index katakv.Index // zero if there is none
	// at is the time that it sets, and when that was read; zero if it only ends a conversion.
	at clockReading
}

// wantedStep returns the clock step that would make the shard's expiry clock jump to the nodes' wall clock. wanted is
// true if the two differ by more than StepTolerance, and the wall clock is trusted and not implausibly early.
func (w *writePath) wantedStep() (step layout.ClockStep, wanted bool) {
	keys := &w.clocks.keys
	// Only the leader of a data shard steps, once the clock has started.
	if !w.evaluable || keys.last.clock == 0 || w.raft.slots() == nil {
		return step, false
	}
	now := w.cfg.now()
	current := keys.current(now)
	if !isStep(now.Wall-current) || !now.Agreement.trusted() || now.Wall < min(current, earliestWall) {
		return step, false
	}
	state := clockState{last: w.raft.state.Meta().Step, current: current, wall: now.Wall, heldFrom: w.clocks.heldFrom}
	index := w.raft.nextIndex()
	// A standby's expiry times are those of its primary cluster, and must not be shifted.
	if step = state.step(index); step.Index == index && step.Shift != 0 && w.evaluator.IsFollowing() {
		step.Shift, step.Undoable, step.Pending = 0, 0, false
	}
	return step, true
}

// wantsShift reports whether a step is wanted that shifts expiry times. It has to wait until no transaction has locked
// a key, because a prepared participant commits with the time at which it was prepared.
func (w *writePath) wantsShift() bool {
	step, wanted := w.wantedStep()
	return wanted && step.Shift != 0 && step != w.raft.state.Meta().Step
}

// dueStep returns the clock step, a jump of the shard's expiry clock, that this leader should propose now, and the time
// that it sets. There are two kinds: a new jump, or the last step again with Pending cleared, once all stored expiry
// times have been rewritten for it. A new jump that shifts expiry times waits until that rewrite is over and no
// transaction holds locks.
func (w *writePath) dueStep() (step layout.ClockStep, at clockReading, due bool) {
	last := &w.raft.state.Meta().Step
	step, due = w.wantedStep()
	switch {
	case last.Pending && w.evaluable && w.evaluator.Rebased():
		step, due = *last, true
		step.Pending = false
	case due:
		now := w.cfg.now()
		at, due = clockReading{now.Wall, now.Monotonic}, !w.wantsShift() || !last.Pending && !w.evaluator.LocksFrom(0)
	}
	return step, at, due && w.mayEvaluate() && !w.raft.refusing && w.raft.hearsMajority(w.cfg.silent)
}

// stepDue reports whether proposeStep would do something.
func (w *writePath) stepDue() bool {
	_, _, due := w.dueStep()
	return due
}

// proposeStep proposes the clock step that is due, if any.
func (w *writePath) proposeStep() {
	step, at, due := w.dueStep()
	if index := w.raft.nextIndex(); due && w.proposals.proposeInternal(w.raft, step.Entry(w.raft.slots(), at.clock)) {
		w.stepping = proposedStep{index, at}
	}
}

// steppedClock must be called when the entry at index, a jump of the shard's expiry clock, has been applied. It
// discards what was derived from the old time: the read lease, the evaluator and, after a jump back, the access
// statistics. If the jump corrects a wrong wall clock, it is reported to the node, and the leader that proposed it logs
// a warning.
func (w *writePath) steppedClock(index katakv.Index) {
	step, proposed := w.raft.state.Meta().Step, w.stepping
	w.lease.ResetReadLease()
	w.endEvaluating()
	if proposed.index == index && proposed.at.clock != 0 {
		w.clocks.keys.restart(proposed.at) // the time that the entry took to commit has passed, too
	}
	// The entry has left an earlier step in place, for example to end the rewrite of its expiry times.
	if step.Index != index {
		return
	}
	w.clocks.heldFrom = 0
	if step.Distance < 0 {
		w.raft.state.ForgetAccessStats()
	}
	if step.Distance > 0 && step.Shift == 0 || isStep(w.cfg.now().Wall-step.Time) { // downtime, or an old entry
		return
	}
	w.clocks.stepped = &step
	if proposed.index == index && w.cfg.Warn != nil {
		w.cfg.Warn(fmt.Sprintf("%v: the expiry clock stepped by %v to follow the wall clock: check NTP",
			w.raft.shard, (time.Duration(step.Distance) * time.Millisecond).Round(time.Second)))
	}
}

// RecordHeldLeap must be called when [Time.Holding] becomes set. An idle shard applies no entry at which it could
// notice the held leap, and would later treat it as downtime. A replica without state records nothing: its snapshot
// will bring records from before the leap, which must not be shifted.
func (r *Replica) RecordHeldLeap() {
	if !r.Empty() {
		r.clocks.recordHold(r.raft.applied()+1, r.cfg.now())
	}
}

// countingTime returns the time against which this leader tests expiry when it counts keys, as for DBSIZE, without
// proposing an entry.
func (w *writePath) countingTime() int64 {
	if step, wanted := w.wantedStep(); wanted && step.Distance > 0 && step.Shift == 0 {
		return step.Time // the keys that expired during downtime are left out before the step is applied
	}
	return w.clocks.keys.stamp(w.cfg.now())
}
