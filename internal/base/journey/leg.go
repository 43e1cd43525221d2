package journey

import (
	"time"

	"github.com/katakv/katakv"
)

// maxLegSteps bounds the steps that a core records for one request. A write to five replicas takes thirteen.
const maxLegSteps = 48

// Leg is the part of a journey that a core or another node records.
type Leg struct {
	journey *Journey
	from    time.Duration // start of the leg, by the clock of the journey

	start        time.Duration // start of the leg, by the clock of the core
	begun        bool
	steps        []Step
	stampedSteps int // number of steps that have their time
	dropped      int
}

// Leg starts a leg now. It returns nil for a nil journey.
func (j *Journey) Leg(now time.Duration) *Leg {
	if j == nil {
		return nil
	}
	return &Leg{journey: j, from: now}
}

// Journey returns the journey that the leg belongs to.
func (l *Leg) Journey() *Journey {
	if l == nil {
		return nil
	}
	return l.journey
}

// Begin sets the start of the leg by the clock of the core that stamps it. Without this call the first Stamp is the
// start.
func (l *Leg) Begin(now time.Duration) {
	if l != nil && !l.begun {
		l.start, l.begun = now, true
	}
}

// Record adds a step. The next Stamp sets its time, since a core only learns the time after the work is done.
func (l *Leg) Record(s Step) {
	switch {
	case l == nil:
	case len(l.steps) >= maxLegSteps:
		l.dropped++
	default:
		l.steps = append(l.steps, s)
	}
}

// Stamp sets the time of all steps that were added since the previous call.
func (l *Leg) Stamp(now time.Duration) {
	if l == nil {
		return
	}
	l.Begin(now)
	for ; l.stampedSteps < len(l.steps); l.stampedSteps++ {
		l.steps[l.stampedSteps].At = max(now-l.start, 0)
	}
}

// Has reports whether the leg has a step of that kind for the replica.
func (l *Leg) Has(k Kind, replica katakv.ReplicaID) bool {
	if l == nil {
		return false
	}
	for i := range l.steps {
		if l.steps[i].Kind == k && l.steps[i].Replica == replica {
			return true
		}
	}
	return false
}

// Last returns the last step, or the zero value without any.
func (l *Leg) Last() Step {
	if l == nil || len(l.steps) == 0 {
		return Step{}
	}
	return l.steps[len(l.steps)-1]
}

// Join adds the steps of a core of the same node to the journey; its clock shows the same time. complete fills in what
// the replica does not know, such as node ids. The leg ends with this call.
func (l *Leg) Join(now time.Duration, complete func(*Step)) {
	if l == nil {
		return
	}
	if l.stampedSteps > 0 { // steps without a time happened after all others
		l.Stamp(l.start + l.steps[l.stampedSteps-1].At)
	}
	j := l.journey
	for _, s := range l.steps {
		s.At = min(l.from+s.At, now) - j.start
		complete(&s)
		j.add(s)
	}
	j.drop(l.dropped)
}

// JoinReport adds the steps of another node to the journey. They happened between the start of the leg and now. How
// long the request and the answer took over the network is unknown, so the steps are put in the middle.
func (l *Leg) JoinReport(now time.Duration, report Report) {
	if l == nil || len(report.Steps) == 0 {
		return
	}
	span := now - l.from
	took := report.Steps[len(report.Steps)-1].At
	shift := (span - took) / 2
	margin := shift
	if took > span { // the other node's clock runs faster, or did not stop for a suspend that stopped this one
		shift, margin = 0, span
	}
	j := l.journey
	for _, s := range report.Steps {
		s.At = l.from - j.start + min(shift+s.At, span)
		s.Margin += margin
		j.add(s)
	}
	j.drop(report.Dropped)
}
