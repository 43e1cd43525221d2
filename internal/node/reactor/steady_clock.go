package reactor

import (
	"time"

	"github.com/katakv/katakv/internal/raft/replica"
)

const (
	// LeapProbation is how long a wall clock must stay ahead before a running node follows it. Following deletes keys,
	// so time synchronization gets a chance to correct the clock first: it polls about once a minute.
	LeapProbation = 2 * time.Minute
	// BootPeriod is for how long [replica.Time.JustBooted] is set. After a power cut, NTP has to wait for the router.
	BootPeriod = 10 * time.Minute
	// stepProbation is the same for a step back, or for a return to the previous time. Neither deletes keys.
	stepProbation = 3 * time.Second
	// returnWindow is for how long after a step the previous time is remembered. It is shorter than the time for which
	// shards can undo a step back.
	returnWindow = 12 * time.Hour
)

// ClockChange is a step of this node's wall clock that its monotonic clock contradicts.
type ClockChange struct {
	// Distance is how far the wall clock has moved from the time that the node used; negative if it moved back.
	Distance time.Duration
	Outcome  ClockOutcome
}

// ClockOutcome says what a node has done about a step of its wall clock.
type ClockOutcome uint8

// The outcomes.
const (
	ClockHeld     ClockOutcome = iota + 1 // the node keeps its time for now
	ClockReverted                         // the wall clock has returned before the node followed it
	ClockFollowed                         // the node uses the new time
)

// steadyClock is a node's wall clock with brief jumps filtered out. Each clock is represented by its offset from the
// monotonic clock, which changes only when the wall clock is set.
type steadyClock struct {
	started bool
	// ahead is the time that the node uses.
	ahead time.Duration
	// held is how far the wall clock is from that, since heldSince; zero if they agree.
	held, heldSince time.Duration
	// previous is ahead before the latest step. It is remembered until previousUntil.
	previous, previousUntil time.Duration
}

// near reports whether two clocks are closer than a step.
func near(a, b time.Duration) bool { return (a - b).Abs() <= replica.StepTolerance }

// observe updates the steady clock with a reading of the system clocks, and returns any change to log; the outcome is
// zero if there is none. A jump of the wall clock is held back until it has lasted for a probation period, because
// following a wrong leap forward would expire keys. confirmed skips the probation. undoable is how far the shards have
// stepped back, as after a start with a clock that was behind.
func (c *steadyClock) observe(now replica.Time, confirmed bool, undoable time.Duration) (change ClockChange) {
	wall := now.WallAhead()
	if !c.started || near(wall, c.ahead) {
		if c.held != 0 {
			change = ClockChange{c.held, ClockReverted}
		}
		c.started, c.ahead, c.held = true, wall, 0
		return change
	}
	distance := wall - c.ahead
	if c.held == 0 || !near(distance, c.held) {
		c.heldSince, change = now.Monotonic, ClockChange{distance, ClockHeld}
	}
	c.held = distance
	probation := LeapProbation
	switch {
	// The previous time was suspect, so this is its correction. Holding it back would keep expired keys alive, and
	// would misread the absolute expiry times of clients.
	case distance > 0 && (now.JustBooted || undoable > 0 && distance >= undoable-replica.StepTolerance):
		probation = 0
	// A step back, or one that only undoes an earlier step, deletes no keys, so a short probation is enough.
	case distance < 0 || now.Monotonic < c.previousUntil && near(wall, c.previous):
		probation = stepProbation
	}
	if !confirmed && now.Monotonic-c.heldSince < probation {
		return change
	}
	c.previous, c.previousUntil = c.ahead, now.Monotonic+returnWindow
	c.ahead, c.held = wall, 0
	return ClockChange{distance, ClockFollowed}
}
