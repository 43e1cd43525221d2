package reactor_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/raft/wire"
)

func TestClockOffsetFollowsProbes(t *testing.T) {
	m, h := start(t, 3)
	for _, want := range []time.Duration{time.Minute, -5 * time.Second, 0} {
		m.Receive(2, &wire.ProbeAnswer{Boot: 1, Sent: h.Boot(), Wall: h.Time().Wall + want.Milliseconds()})
		if got, unknown := m.ClockOffset(2), m.ClockOffset(3); got != want || unknown != 0 {
			t.Errorf("got %v and %v, want %v and 0", got, unknown, want)
		}
	}
}

func TestClockStepsOfPeersAreReported(t *testing.T) {
	m, h := start(t, 3)
	for _, want := range []wire.ClockSteps{{Held: time.Hour, Recent: time.Hour}, {Recent: -time.Minute}, {}} {
		m.Receive(2, &wire.ProbeAnswer{Boot: 1, Sent: h.Boot(), Wall: h.Time().Wall, ClockSteps: want})
		if got, offset := m.ClockSteps(2), m.ClockOffset(2); got != want || offset != want.Held {
			t.Errorf("got %+v and an offset of %v, want %+v", got, offset, want)
		}
	}
}
