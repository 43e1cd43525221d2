package statetransfer

import "time"

const (
	// stallTime is how long a snapshot may fail to advance before it is reported: several times a reconnect.
	stallTime = 10 * time.Second
	// stallFailures is how often a snapshot must start again without getting further before that is reported. One
	// failure is normal, as when the receiver restarts.
	stallFailures = 2
	// attemptsLife is how long failed attempts are remembered while no other follows.
	attemptsLife = 2 * snapshotTimeout
)

// attempts follows the streams to one replica until one succeeds, to detect a copy that makes no progress.
type attempts struct {
	// advancedAt is when the receiver last staged a chunk, or had a reason not to. It may be in the future.
	advancedAt time.Duration
	// best is the most chunks that one stream has delivered. failures counts the streams that have failed since, from
	// firstFailedAt to lastFailedAt.
	best                        uint32
	failures                    int
	firstFailedAt, lastFailedAt time.Duration
}

// advance records that the present stream has delivered so many chunks.
func (a *attempts) advance(now time.Duration, staged uint32) {
	a.advancedAt = max(a.advancedAt, now)
	if staged > a.best {
		a.best, a.failures = staged, 0
	}
}

// excuse records that the sender itself delays the stream, for its rate limit.
func (a *attempts) excuse(now, wait time.Duration) { a.advancedAt = max(a.advancedAt, now+wait) }

// fail records the end of a stream that will be retried. One that was refused merely waits for its turn.
func (a *attempts) fail(now time.Duration, refused bool) {
	a.lastFailedAt = now
	if refused {
		return
	}
	if a.failures == 0 {
		a.firstFailedAt = now
	}
	a.failures++
}

// isStalled reports whether the present stream hangs, or streams keep failing before they get further.
func (a *attempts) isStalled(now time.Duration, isStreaming bool) bool {
	hangs := isStreaming && now-a.advancedAt >= stallTime
	repeats := a.failures >= stallFailures && now-a.firstFailedAt >= stallTime
	return hangs || repeats
}

// isForgotten reports whether the last stream has ended so long ago that the next belongs to another copy.
func (a *attempts) isForgotten(now time.Duration) bool { return now-a.lastFailedAt >= attemptsLife }
