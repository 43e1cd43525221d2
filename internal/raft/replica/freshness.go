package replica

import (
	"time"

	"github.com/katakv/katakv"
)

// freshness records the age of a replica's state: the state reflects every write that was acknowledged before since. A
// leader's answer proves that, once the index in it is applied, for the moment at which the question was *sent*. The
// moment at which the answer arrived proves nothing, since it may have been on its way for long.
type freshness struct {
	since time.Duration
	known bool
}

// record must be called when the state is known to reflect everything that was acknowledged before sent.
func (f *freshness) record(sent time.Duration) {
	if !f.known || sent > f.since {
		f.since, f.known = sent, true
	}
}

// driftShare sets the allowance for slow clocks, which show less time than has passed: one part in driftShare is added
// to a measured time. Ages are right as long as clocks lose less than that.
const driftShare = 16

// age returns an upper bound of how stale the replica's state is now, with an allowance for a slow clock, or
// [katakv.UnknownAge].
func (f *freshness) age(now time.Duration) time.Duration {
	if !f.known {
		return katakv.UnknownAge
	}
	measured := max(now-f.since, 0)
	return measured + measured/driftShare
}

// within reports whether the state is certainly no older than bound.
func (f *freshness) within(now, bound time.Duration) bool {
	age := f.age(now)
	return age != katakv.UnknownAge && age <= bound
}
