package backoff

import "time"

// Exponential is a sequence of delays that begins with First and doubles up to Max.
type Exponential struct{ First, Max time.Duration }

// Next returns the delay that follows previous, which is zero before the first retry.
func (e Exponential) Next(previous time.Duration) time.Duration {
	return min(max(2*previous, e.First), e.Max)
}

// Delay returns the delay before a retry. The first retry has the number 0.
func (e Exponential) Delay(retry int) time.Duration {
	if e.First > e.Max>>retry { // shifting First instead could overflow
		return e.Max
	}
	return e.First << retry
}
