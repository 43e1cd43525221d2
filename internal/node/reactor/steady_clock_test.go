package reactor

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/raft/replica"
)

func TestSteadyClock(t *testing.T) {
	const second, hour = time.Second, time.Hour
	var c steadyClock
	for _, step := range []struct {
		name      string
		at, wall  time.Duration // wall is ahead of the monotonic clock
		confirmed bool
		want      time.Duration
		outcome   ClockOutcome
	}{
		{"the first reading counts", 0, 0, false, 0, 0},
		{"a small adjustment is followed", second, 2 * second, false, 2 * second, 0},
		{"and its end", 2 * second, 0, false, 0, 0},
		{"a leap is held", 3 * second, hour, false, 0, ClockHeld},
		{"for minutes", 2*second + LeapProbation, hour, false, 0, 0},
		{"another leap starts again", 3*second + LeapProbation, 2 * hour, false, 0, ClockHeld},
		{"the correction ends it", 4*second + LeapProbation, 0, false, 0, ClockReverted},
		{"a step back is held", hour, -hour, false, 0, ClockHeld},
		{"for seconds", hour + stepProbation, -hour, false, -hour, ClockFollowed},
		{"so is the return", 2 * hour, 0, false, -hour, ClockHeld},
		{"although it leads forward", 2*hour + stepProbation, 0, false, 0, ClockFollowed},
		{"a leap that lasts", 3 * hour, hour, false, 0, ClockHeld},
		{"is followed", 3*hour + LeapProbation, hour, false, hour, ClockFollowed},
		{"and at once if other nodes confirm it", 4 * hour, 2 * hour, true, 2 * hour, ClockFollowed},
	} {
		change := c.observe(replica.Time{Monotonic: step.at, Wall: (step.at + step.wall).Milliseconds()}, step.confirmed, 0)
		if c.ahead != step.want || change.Outcome != step.outcome {
			t.Errorf("%s: got %v and outcome %d, want %v and %d", step.name, c.ahead, change.Outcome, step.want, step.outcome)
		}
	}
}
