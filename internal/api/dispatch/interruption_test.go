package dispatch

import (
	"testing"
	"time"
)

func TestInterruptionOfABusyCallerEnds(t *testing.T) {
	for caughtUpAt, want := range map[int]int{1: 3, 50: 52, 2 * maxCatchUpReads: maxCatchUpReads + 2} {
		var now time.Time
		c, reads := Caller{Now: func() time.Time { return now }}, 0
		for c.Interrupt(); c.Interrupted() && reads <= want; {
			reads, now = reads+1, now.Add(maxInterruption/2)
			c.EndRead(reads >= caughtUpAt || reads%10 == 5) // a sender can pause in the middle of a pipeline
		}
		if reads != want {
			t.Errorf("caught up at read %d: resumed at read %d, want %d", caughtUpAt, reads, want)
		}
	}
}
