package journey

import (
	"cmp"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/base/invariant"
)

// MaxSteps bounds a journey and a report, and with them memory and the bytes that another node may send. A write takes
// about fifteen steps, and six more for each failed attempt. Further steps are only counted.
const MaxSteps = 128

// Journey collects the steps of one request, by the clock of one router.
type Journey struct {
	start   time.Duration
	begun   bool
	ended   bool // the caller may be reading it, so it must not change
	steps   []Step
	dropped int // steps beyond MaxSteps
}

// Report is the content of a journey: its steps in the order of time, and the number of steps that were dropped.
type Report struct {
	Steps   []Step
	Dropped int
}

// New returns an empty journey.
func New() *Journey { return &Journey{} }

// Begin sets the time at which the request was received. Only the first call has an effect.
func (j *Journey) Begin(now time.Duration) {
	if j != nil && !j.begun {
		j.start, j.begun = now, true
	}
}

// Record adds a step that happened now.
func (j *Journey) Record(now time.Duration, s Step) {
	if j != nil {
		s.At = max(now-j.start, 0)
		j.add(s)
	}
}

// RecordBeginning adds a step that happened when the journey began.
func (j *Journey) RecordBeginning(s Step) {
	if j != nil {
		j.Record(j.start, s)
	}
}

// End adds the last step. Steps that arrive later, from work that is still running for the request, are ignored.
func (j *Journey) End(now time.Duration, s Step) {
	if j != nil {
		j.Record(now, s)
		j.ended = true
	}
}

// Resume reopens an ended trace and removes its final step, so that a request that runs as several consecutive batches
// has one trace. It returns false if the journey is nil or has not ended.
func (j *Journey) Resume() bool {
	if j == nil || !j.ended {
		return false
	}
	j.steps, j.ended = j.steps[:len(j.steps)-1], false
	return true
}

// lastSteps is the number of places that are kept for the end of a journey: Committed and Answered.
const lastSteps = 2

// add appends a step to the trace, unless the trace has ended. Steps beyond MaxSteps are only counted. The last places
// are reserved for the final steps, so that even a truncated trace shows how the request ended.
func (j *Journey) add(s Step) {
	isLast := s.Kind == Answered || s.Kind == Committed
	switch {
	case j.ended:
	case len(j.steps) >= MaxSteps-lastSteps && !isLast || len(j.steps) >= MaxSteps:
		j.dropped++
	default:
		j.steps = append(j.steps, s)
	}
}

// drop counts steps that were dropped elsewhere.
func (j *Journey) drop(count int) {
	if !j.ended {
		j.dropped += count
	}
}

// Last returns the step that was added last, which may not be the latest one. Without any, and after the end, it
// returns the zero value.
func (j *Journey) Last() Step {
	if j == nil || j.ended || len(j.steps) == 0 {
		return Step{}
	}
	return j.steps[len(j.steps)-1]
}

// Report returns the finished trace, with its steps sorted by time: steps of cores and other nodes were added only when
// their answers arrived. The journey must not be used afterwards. A nil journey has an empty report.
func (j *Journey) Report() Report {
	if j == nil {
		return Report{}
	}
	slices.SortStableFunc(j.steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
	invariant.Check(len(j.steps) <= MaxSteps, "a journey of %d steps", len(j.steps))
	return Report{Steps: j.steps, Dropped: j.dropped}
}
