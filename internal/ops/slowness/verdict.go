package slowness

const (
	// slowSteps is by how many the slow intervals must outnumber the others. It outlasts a burst of compactions.
	slowSteps = 10
	// recoverySteps is how many good intervals in a row end a verdict. A node may be fast only while it leads nothing,
	// so each relapse doubles that, up to maxDoublings times: 16 minutes.
	recoverySteps = 30
	maxDoublings  = 5
	// forgetSteps is how long after a recovery a new verdict counts as a relapse.
	forgetSteps = 1800
)

// verdict says whether a disk or network counts as slow. It changes only after lasting evidence.
type verdict struct {
	slow bool
	// evidence counts the intervals that contradict the current verdict.
	evidence int
	// doublings apply to the next recovery. They are forgotten after probation more intervals without a verdict.
	doublings, probation int
}

// awaitSlowness handles one interval of a disk or network that counts as healthy. It marks it as slow once slow
// intervals outnumber the others by slowSteps, so that a short burst has no effect. When the probation after the last
// recovery ends, the backoff for relapses is reset.
func (v *verdict) awaitSlowness(slow bool) {
	v.probation = max(v.probation-1, 0)
	if v.probation == 0 {
		v.doublings = 0
	}
	if !slow {
		v.evidence = max(v.evidence-1, 0)
		return
	}
	v.evidence++
	if v.evidence >= slowSteps {
		v.slow, v.evidence = true, 0
	}
}

// awaitRecovery handles one interval of a disk or network that is marked as slow. It clears the mark after enough good
// intervals in a row. Each relapse doubles that number, because a node may be fast only while it leads nothing.
func (v *verdict) awaitRecovery(good bool) {
	if !good {
		v.evidence = 0
		return
	}
	v.evidence++
	if v.evidence >= recoverySteps<<v.doublings {
		v.slow, v.evidence = false, 0
		v.doublings, v.probation = min(v.doublings+1, maxDoublings), forgetSteps
	}
}
