package lookahead

// Steps is how far a warm-up runs ahead of its sweep. The next one starts when half of that is used.
const Steps = 2048

// Lead counts the steps that a sweep has taken since its last warm-up.
type Lead struct {
	steps int
	begun bool // there was a warm-up
}

// Use records steps of the sweep.
func (l *Lead) Use(steps int) { l.steps += steps }

// Due reports whether another warm-up should start.
func (l *Lead) Due() bool { return l.steps >= Steps/2 || l.steps > 0 && !l.begun }

// Renew records the start of a warm-up.
func (l *Lead) Renew() { *l = Lead{begun: true} }
