package bgsave

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
)

func TestParsePoints(t *testing.T) {
	for _, text := range []string{"", "1 0", "3600 1 300 100"} {
		if points, err := ParsePoints(text); err != nil || points.String() != text {
			t.Errorf("%q: got %v, %v", text, points, err)
		}
	}
	for _, text := range []string{"1", "1 2 3", "0 1", "1 -1", "a b"} {
		if points, err := ParsePoints(text); err == nil {
			t.Errorf("%q: got %v", text, points)
		}
	}
}

func TestDue(t *testing.T) {
	const second = time.Second
	after := func(took time.Duration, failures int) Schedule {
		s := Schedule{Points: Points{{1, 1}}}
		for range max(failures, 1) {
			s.Ended(-took, 0, redisfiles.Selection{RDB: true}, failures > 0)
		}
		return s
	}
	for name, test := range map[string]struct {
		schedule       Schedule
		now            time.Duration
		changes        int64
		due, postponed bool
	}{
		"no points":           {Schedule{}, time.Hour, unknownChanges, false, false},
		"no changes":          {Schedule{Points: DefaultPoints(), AppendOnly: true}, time.Hour, 0, false, false},
		"too few changes":     {Schedule{Points: DefaultPoints()}, 300 * second, 99, false, false},
		"too early":           {Schedule{Points: DefaultPoints()}, 299 * second, 100, false, false},
		"a point":             {Schedule{Points: DefaultPoints()}, 300 * second, 100, true, false},
		"the AOF":             {Schedule{AppendOnly: true}, aofInterval, 1, true, false},
		"suspended":           {Schedule{AppendOnly: true, suspendedUntil: time.Hour}, aofInterval, 1, false, false},
		"after a long one":    {after(10*second, 0), 89 * second, 1, false, true},
		"after the rest":      {after(10*second, 0), 90 * second, 1, true, false},
		"after two failures":  {after(0, 2), 9 * second, 1, false, false},
		"after many failures": {after(0, 100), maxRetryPause, 1, true, false},
	} {
		files, postponed := test.schedule.Due(test.now, Changes{Latest: test.changes, RDB: test.changes})
		due := files.RDB || files.AOF
		if due != test.due || postponed != test.postponed {
			t.Errorf("%s: got due %t, postponed %t", name, due, postponed)
		}
	}
}

func TestPace(t *testing.T) {
	var pace Pace
	now, operations := time.Hour, uint64(7)
	pace.Pause(now, operations)
	for _, step := range []struct {
		worked     time.Duration
		operations uint64
		want       time.Duration
	}{
		{time.Millisecond, 0, 0},
		{time.Millisecond, 1, yieldPerOperation},
		{time.Millisecond, 1000, yieldShare * time.Millisecond},
		{time.Minute, 1_000_000, maxYield},
	} {
		now, operations = now+step.worked, operations+step.operations
		got := pace.Pause(now, operations)
		if now += got; got != step.want {
			t.Errorf("%+v: got %v", step, got)
		}
	}
}
