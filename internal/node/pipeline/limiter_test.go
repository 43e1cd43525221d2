package pipeline

import (
	"math"
	"testing"
	"time"
)

func TestLimiter(t *testing.T) {
	const slow = slowStage + time.Millisecond
	var l Limiter
	want := func(when string, now time.Duration, minJoined int) {
		t.Helper()
		if got := l.MinJoined(now); got != minJoined {
			t.Errorf("%s: got %d, want %d", when, got, minJoined)
		}
	}
	l.Begin(16)
	l.End(16, 0, slow)
	want("after a slow stage alone", slow, 0)
	l.Begin(maxJoinedCalls)
	want("at the limit", slow, math.MaxInt)
	l.End(16, slow, slow+time.Millisecond)
	want("after a quick stage among many", 2*slow, 0)
	l.End(16, slow, 2*slow)
	want("after a slow stage among many", 2*slow, longRun)
	want("later", 2*slow+congestionLife, 0)
}
