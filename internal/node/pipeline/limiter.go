package pipeline

import (
	"math"
	"time"
)

// A transaction is the faster way to keep a pipeline in order, until too many of them queue for each other's locks.
// Executed shard by shard, pipelines need no locks, and fall under admission control. If there are that many, they also
// fill the log's entries by themselves.

const (
	// maxJoinedCalls is how many calls of a node are in joined stages at a time. More would time out in the queue.
	maxJoinedCalls = 4096
	// A node is congested if a joined stage takes slowStage while crowdedCalls are in such stages. With fewer, the
	// cause is a slow disk or network, on which further stages would cost even more.
	slowStage, crowdedCalls = 500 * time.Millisecond, 1024
	// congestionLife is how long the node then avoids short transactions. Each new try may congest it again.
	congestionLife = 10 * time.Second
	// longRun is the length from which a stage is joined even then, because each call would take a consensus round.
	longRun = 64
)

// Limiter decides for all sequences of a node which stages may be joined. The zero value is ready for use.
type Limiter struct {
	calls          int
	congestedUntil time.Duration
}

// MinJoined returns the [Sequence.MinJoined] for the next stage.
func (l *Limiter) MinJoined(now time.Duration) int {
	switch {
	case l.calls >= maxJoinedCalls:
		return math.MaxInt
	case now < l.congestedUntil:
		return longRun
	}
	return 0
}

// Begin records the start of a joined stage with so many calls.
func (l *Limiter) Begin(calls int) { l.calls += calls }

// End records its end.
func (l *Limiter) End(calls int, began, now time.Duration) {
	if now-began > slowStage && l.calls >= crowdedCalls {
		l.congestedUntil = now + congestionLife
	}
	l.calls -= calls
}
