package lua

import "errors"

// Limits bound a run that has no [Governor]. Beyond them it ends with [ErrSteps] or [ErrBytes].
type Limits struct {
	// Steps bounds the number of executed syntax nodes, plus the work of native functions.
	Steps int
	// Bytes bounds all allocations together, including memory that is no longer in use.
	Bytes int
}

// Governor takes the place of [Limits]. If one of its methods returns false, the run ends with [ErrStopped].
type Governor interface {
	// Poll is called after every pollSteps steps.
	Poll() bool
	// Hold is called with the memory that the run holds, including an allocation that it is about to make. The next
	// call follows before that has grown by more than a quarter, or by minHeadroom.
	Hold(bytes int) bool
}

// The errors that end a run. Scripts cannot catch them.
var (
	ErrSteps   = errors.New("the script takes too many steps")
	ErrBytes   = errors.New("the script takes too much memory")
	ErrStopped = errors.New("the script was stopped")
)

// limitExceeded is the panic of a run that exceeds a limit. Scripts can catch no panic other than *Error.
type limitExceeded struct{ err error }

const (
	// bytesPerStep is how many bytes are written in about the time of one step.
	bytesPerStep = 64
	// pollSteps take some ten microseconds. Even steps that are far slower than their price cannot delay a poll for
	// long.
	pollSteps = 1024
	// minHeadroom is more than most scripts allocate in all, so their memory is never measured.
	minHeadroom = 256 << 10
)

// account counts the steps and the memory of a run.
type account struct {
	// stepsLeft and bytesLeft are what is left of the limits, or until the next call of the governor.
	stepsLeft, bytesLeft int
	governor             Governor
	// stepsGranted is the sum of all that was added to stepsLeft.
	stepsGranted int
	// granted is the memory at the last measurement, plus the headroom that bytesLeft started from.
	granted int
	// retained is the sum of [State.Retain].
	retained int
	// measurement numbers the measurements; see [mark].
	measurement mark
}

// Govern replaces the limits of a run that has not begun.
func (s *State) Govern(g Governor) {
	s.account = account{
		governor: g, stepsLeft: pollSteps, stepsGranted: pollSteps, bytesLeft: minHeadroom, granted: minHeadroom,
	}
}

// Steps returns how many steps the run has taken.
func (s *State) Steps() int { return s.stepsGranted - s.stepsLeft }

// Spend charges steps, which may end the run.
func (s *State) Spend(steps int) {
	if s == nil {
		return
	}
	if s.stepsLeft -= steps; s.stepsLeft < 0 {
		s.renewSteps()
	}
}

func (a *account) renewSteps() {
	switch {
	case a.governor == nil:
		panic(limitExceeded{ErrSteps})
	case !a.governor.Poll():
		panic(limitExceeded{ErrStopped})
	}
	a.stepsGranted += pollSteps - a.stepsLeft
	a.stepsLeft = pollSteps
}

// Alloc charges memory, which may end the run, as does a size that has overflowed to a negative number. Call it before
// allocating. The memory counts as held until the current statement ends, and after that while the script can reach
// it. Alloc also charges steps, since filling the memory takes time. A nil state counts nothing.
func (s *State) Alloc(bytes int) {
	if s == nil {
		return
	}
	s.temporary += bytes
	if s.bytesLeft -= bytes; s.bytesLeft < 0 || bytes < 0 {
		s.renewBytes(bytes)
	}
	s.stepsLeft -= bytes / bytesPerStep
}

// Retain makes memory for which Alloc was called count as held until the run ends. It is for what is kept outside
// Lua's values.
func (s *State) Retain(bytes int) { s.retained += bytes }

// renewBytes measures what the run holds, and asks the governor for it. The headroom is proportional to the result, so
// measuring adds only a constant time to each allocated byte.
func (s *State) renewBytes(allocating int) {
	if s.governor == nil || allocating < 0 {
		panic(limitExceeded{ErrBytes})
	}
	s.arena.close()
	// Both are upper bounds: the first counts a reachable temporary twice, and the second includes recent garbage.
	held := min(s.measure(), s.granted-s.bytesLeft)
	if !s.governor.Hold(held) {
		panic(limitExceeded{ErrStopped})
	}
	s.bytesLeft = max(held/4, minHeadroom)
	s.granted = held + s.bytesLeft
}
