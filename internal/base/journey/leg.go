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

// Record adds a trace step without a time. The next Stamp sets it, since a core reads no clock and learns the time only
// after the work is done. Steps beyond maxLegSteps are only counted. The leg is nil if the request is not traced.
func (l *Leg) Record(s Step) {
	switch {
	case l == nil:
	case len(l.steps) >= maxLegSteps:
		l.dropped++
	default:
		l.steps = append(l.steps, s)
	}
}

// Stamp sets the time of all trace steps that were recorded since the previous call, relative to the start of the leg.
// Steps are recorded without a time, because a core reads no clock. The leg is nil if the request is not traced.
func (l *Leg) Stamp(now time.Duration) {
	if l == nil {
		return
	}
	l.Begin(now)
	for ; l.stampedSteps < len(l.steps); l.stampedSteps++ {
		l.steps[l.stampedSteps].At = max(now-l.start, 0)
	}
}

// Has reports whether the leg already has a trace step of that kind for the replica, so that callers can avoid
// recording an event twice. The leg is nil if the request is not traced.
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

// Join merges the steps that a core of this node has recorded into the request's trace. The core's clock agrees with
// the router's, so times are only shifted to the start of the journey, and capped at now. complete fills in what the
// replica does not know, such as node ids. The leg ends with this call.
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

// JoinReport merges the steps that another node has recorded for a forwarded request into the request's trace. The
// clocks of two nodes cannot be compared. It is only known that the steps happened between the start of the leg and
// now. So they are centered in that interval, as if the network delay were equal in both directions, and the possible
// error is added to each step's Margin.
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
